# fish completion for keelson

complete -c keelson -f
{{- range .Sections}}{{range .Options}}{{$argument := argument .}}
complete -c keelson -l {{.Name}}
{{- if eq $argument "word"}} -x -a '{{choices .}}'
{{- else if eq $argument "folder"}} -x -a '(__fish_complete_directories)'
{{- else if eq $argument "file"}} -r -F
{{- else if eq $argument "text"}} -x
{{- end}} -d '{{fish .Help}}'
{{- end}}{{end}}

#compdef keelson

_arguments \
{{- range .Sections}}{{range .Options}}{{$argument := argument .}}
    '--{{.Name}}{{if eq $argument "nothing"}}[{{zsh .Help}}]'{{else}}=[{{zsh .Help}}]:{{$argument}}:{{if eq $argument "word"}}({{choices .}}){{else if eq $argument "folder"}}_files -/{{else if eq $argument "file"}}_files{{end}}'{{end}} \
{{- end}}{{end}}
    && return 0

# bash completion for keelson

_keelson() {
    local word=${COMP_WORDS[COMP_CWORD]} flag=${COMP_WORDS[COMP_CWORD-1]}
    if [[ $word == = ]]; then
        word= # bash splits --flag=word into three words
    elif [[ $flag == = ]]; then
        flag=${COMP_WORDS[COMP_CWORD-2]}
    fi
    case $flag in
{{- range .Sections}}{{range .Options}}{{$argument := argument .}}
{{- if eq $argument "word"}}
    --{{.Name}}) mapfile -t COMPREPLY < <(compgen -W '{{choices .}}' -- "$word") ;;
{{- else if eq $argument "folder"}}
    --{{.Name}}) compopt -o filenames 2>/dev/null; mapfile -t COMPREPLY < <(compgen -d -- "$word") ;;
{{- else if eq $argument "file"}}
    --{{.Name}}) compopt -o filenames 2>/dev/null; mapfile -t COMPREPLY < <(compgen -f -- "$word") ;;
{{- else if eq $argument "text"}}
    --{{.Name}}) COMPREPLY=() ;;
{{- end}}{{end}}{{end}}
    *) mapfile -t COMPREPLY < <(compgen -W '{{range .Sections}}{{range .Options}}--{{.Name}} {{end}}{{end}}' -- "$word") ;;
    esac
}
complete -F _keelson keelson

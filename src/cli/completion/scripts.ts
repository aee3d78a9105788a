/**
 * The completion script of each shell. It passes the words up to the cursor to `gunwale __complete`, which prints a
 * candidate and its description on each line. Without any, the shell completes file names.
 */
export const SCRIPTS = {
  bash: `_gunwale() {
  local line
  COMPREPLY=()
  while IFS= read -r line; do COMPREPLY+=("\${line%%$'\\t'*}"); done < <(
    command gunwale __complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null
  )
}
complete -o default -F _gunwale gunwale
`,
  zsh: `#compdef gunwale
_gunwale() {
  local -a candidates
  candidates=(\${(f)"$(command gunwale __complete -- "\${(@Q)words[2,CURRENT]}" 2>/dev/null)"})
  if (( $#candidates )); then
    candidates=("\${(@)\${(@)candidates//:/\\\\:}/$'\\t'/:}")
    _describe gunwale candidates
  else
    compset -P '--*='
    _files
  fi
}
if [ "$funcstack[1]" = _gunwale ]; then _gunwale "$@"; else compdef _gunwale gunwale; fi
`,
  fish: `function __gunwale_complete
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  command gunwale __complete -- $words[2..] "$current" 2>/dev/null | string match -r '.+'
  or __fish_complete_path "$current"
end
complete -c gunwale -f -a '(__gunwale_complete)'
`,
} as const;

/**
 * The scripts know no commands. At each Tab they ask the program (`suggest.ts`), so an installed script stays correct
 * after an upgrade.
 */

const bash = `_sherd() {
  local line=\${COMP_LINE:0:COMP_POINT} words=() word lines
  # Bash also splits words at = and :, so the parts that have no space between them are joined again.
  for word in "\${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
    if [[ \${#words[@]} == 0 || $line == [[:space:]]* ]]; then words+=(""); fi
    line=\${line#"\${line%%[![:space:]]*}"}
    words[\${#words[@]}-1]+=\${line:0:\${#word}}
    line=\${line:\${#word}}
  done
  mapfile -t lines < <("\${1/#\\~/$HOME}" __complete "\${words[@]:1}" 2> /dev/null)
  COMPREPLY=()
  case \${lines[0]-} in
    files) compopt -o default ;;
    directories) compopt -o dirnames ;;
    words) for word in "\${lines[@]:1}"; do COMPREPLY+=("\${word%%$'\\t'*}"); done ;;
  esac
}
complete -F _sherd sherd
`;

const zsh = `#compdef sherd
_sherd() {
  local -a lines
  lines=("\${(@f)$(\${~\${(Q)words[1]}} __complete "\${(@Q)words[2,CURRENT-1]}" "$PREFIX" 2> /dev/null)}")
  compset -P 1 '--*='
  case $lines[1] in
    files) _files ;;
    directories) _files -/ ;;
    words)
      shift lines
      lines=("\${(@)lines/$'\\t'/:}")
      _describe sherd lines ;;
  esac
}
# In a directory of fpath, this file is the body of the completion function.
if [[ $funcstack[1] == _sherd ]]; then _sherd; else compdef _sherd sherd; fi
`;

const fish = `function __sherd_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l program (string replace -r '^~' $HOME -- $words[1])
    type -q $program; or return
    set -l lines ($program __complete $words[2..] "$current" 2> /dev/null)
    set -l flag (string match -r -- '^--[^=]+=' "$current")
    set -l value (string replace -r -- '^--[^=]+=' '' "$current")
    set -l found $lines[2..]
    switch "$lines[1]"
        case files
            # Fish completes file names for a command that it does not know.
            set found (complete -C "__sherd_unknown $value")
        case directories
            set found (complete -C "__sherd_unknown $value" | string match -- '*/')
    end
    string join \\n -- "$flag"$found
end
complete -c sherd -e
complete -c sherd -f -a '(__sherd_complete)'
`;

export type Shell = "bash" | "zsh" | "fish";

export const SCRIPTS: Readonly<Record<Shell, string>> = { bash, zsh, fish };

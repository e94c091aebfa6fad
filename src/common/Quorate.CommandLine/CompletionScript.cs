using System.Globalization;

namespace Quorate.CommandLine;

/// <summary>
/// Generates scripts with which shells complete commands, flags and their values (spec 07 §11.3). The scripts contain all words,
/// so the shell need not start the program.
/// </summary>
internal static class CompletionScript
{
    /// <param name="arguments">The arguments of the command "completion": the name of a shell.</param>
    /// <exception cref="CommandException">There is not exactly one argument, or the shell is not supported.</exception>
    public static string For<T>(CommandTable<T> table, IReadOnlyList<string> arguments)
        where T : CommandEntry
    {
        if (arguments.Count != 1)
        {
            throw new CommandException(ExitCodes.Error, $"accepts 1 arg(s), received {arguments.Count}");
        }

        // For each path of words, collect the words that may follow: sub-commands, or the flags of a complete command.
        string globals = Flags(table.GlobalFlags());
        var words = new SortedDictionary<string, string>(StringComparer.Ordinal);
        List<(string Start, string Words)> values = [];
        foreach (T command in table.Commands)
        {
            var own = new FlagSet();
            command.Flags(own);
            words[command.Path] = Flags(own);
            values.AddRange(ValuesOf(own, $"{command.Path} "));
            for (int depth = 0; depth < command.Words.Length; depth++)
            {
                string[] group = command.Words[..depth];
                words[string.Join(' ', group)] = string.Join(' ',
                    table.Under(group).Select(each => each.Words[group.Length]).Distinct().Order(StringComparer.Ordinal));
            }
        }

        values.AddRange(ValuesOf(table.GlobalFlags(), ""));
        words["completion"] = (words.GetValueOrDefault("completion", "") + " bash fish powershell zsh").Trim();
        return arguments[0] switch
        {
            "bash" => Bash(table.Program, globals, words, values),
            "zsh" => Zsh(table.Program, globals, words, values),
            "fish" => Fish(table.Program, globals, words, values),
            "powershell" => PowerShell(table.Program, globals, words, values),
            var other => throw new CommandException(ExitCodes.Error,
                $"invalid argument {GoText.Quote(other)} for \"{table.Program} completion\""),
        };
    }

    private static string Flags(FlagSet flags) =>
        string.Join(' ', flags.All.Select(flag => "--" + flag.Name).Order(StringComparer.Ordinal));

    /// <summary>
    /// Returns the values to suggest for each flag, under a key that consists of the flag and the command's words. A script
    /// builds the same text from the command line, and uses the first entry whose key is a prefix of it.
    /// </summary>
    private static IEnumerable<(string Start, string Words)> ValuesOf(FlagSet flags, string path) =>
        from flag in flags.All
        where flag.Suggestions.Count > 0
        from name in (string[])(flag.ShortName == '\0' ? [$"--{flag.Name}"] : [$"--{flag.Name}", $"-{flag.ShortName}"])
        select ($"{name} {path}", string.Join(' ', flag.Suggestions));

    private static string Bash(string program, string globals, IReadOnlyDictionary<string, string> words,
        IEnumerable<(string Start, string Words)> values) =>
        $$"""
        _{{program}}() {
          local word="${COMP_WORDS[COMP_CWORD]}" path="" words="" each
          for each in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
            case " {{Known(words)}} " in *" $each "*) path="${path:+$path }$each" ;; esac
          done
          local flag="${COMP_WORDS[COMP_CWORD-1]}" value="${word#*=}"
          case "$word" in -*=*) flag="${word%%=*}" ;; esac
          if [[ "$flag" == = ]]; then flag="${COMP_WORDS[COMP_CWORD-2]}"; fi
          case "$flag $path " in
        {{string.Join('\n', values.Select(each => $"    '{each.Start}'*) words='{each.Words}' ;;"))}}
          esac
          if [[ -n "$words" ]]; then COMPREPLY=($(compgen -W "$words" -- "$value")); return; fi
          case "$path" in
        {{Cases(words, "", path => path.Length == 0 ? "\"\"" : $"\"{path}\"|\"{path} \"*", "    {0}) words=\"{1}\" ;;")}}
          esac
          case "$word" in
            -*) words="$words {{globals}}" ;;
            *) words="${words%%--*}" ;;
          esac
          COMPREPLY=($(compgen -W "$words" -- "$word"))
        }
        complete -o default -F _{{program}} {{program}}

        """;

    private static string Zsh(string program, string globals, IReadOnlyDictionary<string, string> words,
        IEnumerable<(string Start, string Words)> values) =>
        $$"""
        #compdef {{program}}
        _{{program}}() {
          local typed="" choices="" each
          for each in ${words[2,CURRENT-1]}; do
            case " {{Known(words)}} " in *" $each "*) typed="${typed:+$typed }$each" ;; esac
          done
          local flag="${words[CURRENT-1]}"
          case "${words[CURRENT]}" in -*=*) flag="${words[CURRENT]%%=*}" ;; esac
          case "$flag $typed " in
        {{string.Join('\n', values.Select(each => $"    '{each.Start}'*) choices='{each.Words}' ;;"))}}
          esac
          if [[ -n "$choices" ]]; then compset -P '*='; compadd -- ${=choices}; return; fi
          case "$typed" in
        {{Cases(words, "", path => path.Length == 0 ? "\"\"" : $"\"{path}\"|\"{path} \"*", "    {0}) choices=\"{1}\" ;;")}}
          esac
          case "${words[CURRENT]}" in
            -*) choices="$choices {{globals}}" ;;
            *) choices="${choices%%--*}" ;;
          esac
          if [[ -n "$choices" ]]; then compadd -- ${=choices}; else _files; fi
        }
        if [[ "${funcstack[1]}" == _{{program}} ]]; then _{{program}} "$@"; else compdef _{{program}} {{program}}; fi

        """;

    private static string Fish(string program, string globals, IReadOnlyDictionary<string, string> words,
        IEnumerable<(string Start, string Words)> values) =>
        $$"""
        function __{{program}}_words
          set -l path
          for each in (commandline -opc)[2..-1]
            contains -- $each {{Known(words)}}; and set -a path $each
          end
          set -l choices
          set -l flag (commandline -opc)[-1]
          set -l lead (string match -r -- '^-[^=]*=' (commandline -ct))
          test -n "$lead"; and set flag (string trim -r -c = -- $lead)
          switch "flag $flag $path "
        {{string.Join('\n', values.Select(each => $"    case 'flag {each.Start}*'\n      set choices {each.Words}"))}}
          end
          if set -q choices[1]
            string join \n -- "$lead"$choices
            return
          end
          switch "$path"
        {{Cases(words, "", path => path.Length == 0 ? "''" : $"'{path}' '{path} *'",
            "    case {0}\n      set choices (string split -n ' ' -- '{1}')")}}
          end
          if string match -q -- '-*' (commandline -ct)
            string join \n -- $choices {{globals}}
          else
            string match -v -- '--*' $choices
          end
        end
        complete -c {{program}} -f -a '(__{{program}}_words)'
        complete -c {{program}} -n 'test -z "$(__{{program}}_words)"' -F

        """;

    private static string PowerShell(string program, string globals, IReadOnlyDictionary<string, string> words,
        IEnumerable<(string Start, string Words)> values) =>
        $$"""
        Register-ArgumentCompleter -Native -CommandName {{program}} -ScriptBlock {
          param($word, $ast, $position)
          $known = '{{Known(words)}}'.Split(' ')
          $path = @($ast.CommandElements | Select-Object -Skip 1 | Where-Object { $_.Extent.EndOffset -lt $position } |
            ForEach-Object { $_.ToString() } | Where-Object { $known -ccontains $_ }) -join ' '
          $flag = "$($ast.CommandElements | Where-Object { $_.Extent.EndOffset -lt $position } | Select-Object -Last 1)"
          $lead = ''
          if ($word -match '^(-[^=]*)=') { $lead = $Matches[0]; $flag = $Matches[1] }
          $values = switch -Wildcard ("$flag $path ") {
        {{string.Join('\n', values.Select(each => $"    '{each.Start}*' {{ '{each.Words}'; break }}"))}}
            default { '' }
          }
          if ($values) {
            return $values.Split(' ') | ForEach-Object { "$lead$_" } | Where-Object { $_ -like "$word*" } |
              ForEach-Object { [System.Management.Automation.CompletionResult]::new($_) }
          }
          $words = switch -Wildcard ($path) {
        {{Cases(words, "", path => path, "    '{0}' {{ '{1}'; break }}")}}
        {{Cases(words, "-", path => path, "    '{0} *' {{ '{1}'; break }}")}}
          }
          if ($word -like '-*') { $words = "$words {{globals}}" }
          "$words".Split(' ') | Where-Object { $_ -and $_ -like "$word*" -and (($word -like '-*') -or ($_ -notlike '-*')) } |
            ForEach-Object { [System.Management.Automation.CompletionResult]::new($_) }
        }

        """;

    /// <summary>All words that occur in commands. The scripts use them to skip the values of flags and other arguments.</summary>
    private static string Known(IReadOnlyDictionary<string, string> words) =>
        string.Join(' ', words.Keys.SelectMany(path => path.Split(' ')).Where(word => word.Length > 0).Distinct());

    /// <summary>
    /// Formats the branches of a script's case statement: one for each sequence of command words, with the words that may follow
    /// it. A sub-command precedes its group, so that the most specific pattern matches first.
    /// </summary>
    /// <param name="without">Any text that is not empty leaves out the branch for a line without command words.</param>
    private static string Cases(IReadOnlyDictionary<string, string> words, string without, Func<string, string> pattern,
        string line) =>
        string.Join('\n', words.Reverse().Where(each => without.Length == 0 || each.Key.Length > 0)
            .Select(each => string.Format(CultureInfo.InvariantCulture, line, pattern(each.Key), each.Value)));
}

using System.Globalization;

namespace Quorate.CommandLine;

/// <summary>
/// Generates scripts with which shells complete commands and flags (spec 07 §11.3). The scripts contain all words, so the shell
/// need not start the program.
/// </summary>
public static class CompletionScript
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
        var words = new SortedDictionary<string, string>(StringComparer.Ordinal)
        {
            [""] = string.Join(' ', table.Commands.Select(command => command.Words[0]).Distinct().Order(StringComparer.Ordinal)),
        };
        foreach (T command in table.Commands)
        {
            var own = new FlagSet();
            command.Flags(own);
            words[command.Path] = Flags(own);
            if (command.Words.Length > 1)
            {
                string group = command.Words[0];
                words[group] = (words.GetValueOrDefault(group, "") + " " + command.Words[1]).Trim();
            }
        }

        words["completion"] = (words.GetValueOrDefault("completion", "") + " bash fish powershell zsh").Trim();
        return arguments[0] switch
        {
            "bash" => Bash(table.Program, globals, words),
            "zsh" => Zsh(table.Program, globals, words),
            "fish" => Fish(table.Program, globals, words),
            "powershell" => PowerShell(table.Program, globals, words),
            var other => throw new CommandException(ExitCodes.Error,
                $"invalid argument {GoText.Quote(other)} for \"{table.Program} completion\""),
        };
    }

    private static string Flags(FlagSet flags) =>
        string.Join(' ', flags.All.Select(flag => "--" + flag.Name).Order(StringComparer.Ordinal));

    private static string Bash(string program, string globals, IReadOnlyDictionary<string, string> words) =>
        $$"""
        _{{program}}() {
          local word="${COMP_WORDS[COMP_CWORD]}" path="" words="" each
          for each in "${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
            case " {{Known(words)}} " in *" $each "*) path="${path:+$path }$each" ;; esac
          done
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

    private static string Zsh(string program, string globals, IReadOnlyDictionary<string, string> words) =>
        $$"""
        #compdef {{program}}
        _{{program}}() {
          local typed="" choices="" each
          for each in ${words[2,CURRENT-1]}; do
            case " {{Known(words)}} " in *" $each "*) typed="${typed:+$typed }$each" ;; esac
          done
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

    private static string Fish(string program, string globals, IReadOnlyDictionary<string, string> words) =>
        $$"""
        function __{{program}}_words
          set -l path
          for each in (commandline -opc)[2..-1]
            contains -- $each {{Known(words)}}; and set -a path $each
          end
          set -l choices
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

    private static string PowerShell(string program, string globals, IReadOnlyDictionary<string, string> words) =>
        $$"""
        Register-ArgumentCompleter -Native -CommandName {{program}} -ScriptBlock {
          param($word, $ast, $position)
          $known = '{{Known(words)}}'.Split(' ')
          $path = @($ast.CommandElements | Select-Object -Skip 1 | Where-Object { $_.Extent.EndOffset -lt $position } |
            ForEach-Object { $_.ToString() } | Where-Object { $known -ccontains $_ }) -join ' '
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

    /// <summary>Formats a line for each path, longer paths first.</summary>
    /// <param name="without">"-" to leave out the empty path.</param>
    private static string Cases(IReadOnlyDictionary<string, string> words, string without, Func<string, string> pattern,
        string line) =>
        string.Join('\n', words.Reverse().Where(each => without.Length == 0 || each.Key.Length > 0)
            .Select(each => string.Format(CultureInfo.InvariantCulture, line, pattern(each.Key), each.Value)));
}

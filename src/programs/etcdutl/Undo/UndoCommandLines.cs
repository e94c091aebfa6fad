using Quorate.CommandLine;
using Quorate.Etcdutl.Commands;
using Quorate.Tools;

namespace Quorate.Etcdutl.Undo;

/// <summary>The commands that an undo prints for the operator. They repeat its flags, but no password or token.</summary>
internal sealed class UndoCommandLines
{
    private static readonly string[] s_neverRepeated =
        ["revision", "time", "until-revision", "history", "yes", "dry-run", "password", "auth-jwt-token", "write-out", "help"];

    private readonly List<string> _connection = [];
    private readonly List<string> _others = [];
    private readonly IReadOnlyList<string> _prefix;

    /// <summary>It must be made before flags are filled in from the environment.</summary>
    public UndoCommandLines(UtlContext context)
    {
        FlagSet flags = context.Flags;
        foreach (string name in flags.All.Select(flag => flag.Name).Where(flags.IsSet).Except(s_neverRepeated))
        {
            string value = name == "user" && !flags.IsSet("password") ? flags.Text(name).Split(':')[0] : flags.Text(name);
            (name == "all-keys" || ConnectionFlags.Define().Any(flag => flag.Name == name) ? _connection : _others)
                .Add(value == "true" ? $"--{name}" : $"--{name}={value}");
        }

        _prefix = context.Arguments is [['-', ..] prefix] ? ["--", prefix] : context.Arguments;
    }

    /// <summary>The command that writes the plan that was shown, and nothing else.</summary>
    /// <param name="history">Null without a backup.</param>
    public string Repeat(string? history, long revision, long until) => Format(
    [
        .. _others, .. (string[])(history is null ? [] : [$"--history={history}"]), $"--revision={revision}",
        $"--until-revision={until}", "--yes",
    ]);

    /// <summary>The command that undoes the changes after a revision, up to another one if that is not 0.</summary>
    public string Reverse(long revision, long until) =>
        Format(until == 0 ? [$"--revision={revision}"] : [$"--revision={revision}", $"--until-revision={until}"]);

    private string Format(string[] flags) =>
        "  " + ShellCommand.Format(["etcdutl", "undo", .. _connection, .. flags, .. _prefix]);
}

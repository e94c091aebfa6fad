using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Access;
using Quorate.Etcdctl.Output;
using Quorate.Tools.Plans;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "auth export": writes the users, roles and limits to a file that "auth import" can read.</summary>
internal static class AuthExportCommand
{
    public static FlagSet Flags(FlagSet flags) => flags.Add(
        ExportCommand.Out.WithHelp("File to write; - is standard output. Its content is replaced only by a complete export"),
        ExportCommand.Format);

    public static async Task<int> RunAsync(PrefixCommandContext context)
    {
        if (context.Arguments.Count > 0)
        {
            throw CommandException.BadArguments("auth export takes no arguments; name a file with --out");
        }

        string path = context.Flags.Get(ExportCommand.Out);
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        (AccessState state, _) = await AccessReader.ReadAsync(client).ConfigureAwait(false);
        if (state.Roles.Keys.Any(AccessState.IsTemporary))
        {
            await context.Terminal.Error.WriteLineAsync("Warning: an auth import is running or was interrupted, so this state "
                + "may be incomplete, and users may have more access through its temporary roles.").ConfigureAwait(false);
        }

        // Windows PowerShell decodes redirected output with the console's code page, which only ASCII survives.
        using OutputFile? file = path == "-" ? null : new OutputFile(path);
        new AccessFileWriter(file?.Writer ?? context.Terminal.Output, isAscii: file is null && OperatingSystem.IsWindows())
            .Write(state);
        file?.Commit();
        return ExitCodes.Success;
    }
}

using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol.SpaceUse;
using Quorate.Tools.Du;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "du".</summary>
internal static class DuCommand
{
    public static readonly CtlCommand Command = new("du", "[options] [prefix]",
        "Shows what fills the database: the largest prefixes and keys with their revision history, the free space and the quota",
        "etcdctl du /registry/ --depth 1", DuFlags.Add, RunAsync);

    /// <summary>A large database that is not in the page cache takes longer than the default of --command-timeout.</summary>
    private static readonly TimeSpan s_scanTimeout = TimeSpan.FromMinutes(5);

    private static async Task<int> RunAsync(CtlContext context)
    {
        SpaceRequest request = DuFlags.ToRequest(context.Flags, context.Arguments switch
        {
            [] => "",
            [string prefix] => prefix,
            _ => throw CommandException.BadArguments("du command takes at most one prefix"),
        });
        List<EtcdClient> members = [];
        try
        {
            foreach (string endpoint in await context.TargetsAsync().ConfigureAwait(false))
            {
                members.Add(await context.ConnectToOneAsync(endpoint).ConfigureAwait(false));
            }

            TimeSpan timeout = context.Flags.IsSet("command-timeout") ? context.CommandTimeout : s_scanTimeout;
            SpaceResponse response = await SpaceReader.ReadAsync(members, request, timeout, CancellationToken.None)
                .ConfigureAwait(false);
            context.Printer.Write(new DuOutput(response, context.Format, context.IsHex).ToString());
            return ExitCodes.Success;
        }
        finally
        {
            await Task.WhenAll(members.Select(member => member.DisposeAsync().AsTask())).ConfigureAwait(false);
        }
    }
}

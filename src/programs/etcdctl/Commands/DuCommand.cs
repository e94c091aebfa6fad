using Quorate.Admin.Observing;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol.SpaceUse;
using Quorate.Tools;
using Quorate.Tools.Du;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "du": shows which prefixes and keys take the most space in a running cluster's database.</summary>
internal static class DuCommand
{
    public static readonly CtlCommand Command = new("du", "[options] [prefix]",
        "Shows what fills the database: the largest prefixes and keys with their revision history, the free space and the quota. "
        + "It counts only keys that you may read. Go etcd reports no history, and no quota before 3.6",
        "etcdctl du /registry/ --depth 1", DuFlags.Add, RunAsync);

    private static async Task<int> RunAsync(CtlContext context)
    {
        SpaceRequest request = DuFlags.ToRequest(context.Flags, context.Arguments switch
        {
            [] => "",
            [string prefix] => prefix,
            _ => throw CommandException.BadArguments("du command takes at most one prefix"),
        });
        TimeSpan? timeout = context.Flags.IsSet(ConnectionFlags.CommandTimeout) ? context.CommandTimeout : null;
        await using EtcdClient client = await context.ConnectAsync().ConfigureAwait(false);
        SpaceResponse response = await SpaceUseReader.ReadAsync(client, request, timeout, default).ConfigureAwait(false);
        context.Printer.Write(new DuOutput(response, context.Format, context.IsHex).ToString());
        return ExitCodes.Success;
    }
}

using System.Net;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Browser;
using Quorate.Etcdctl.Output;
using Quorate.Etcdctl.Terminal;
using Quorate.Protocol;
using Quorate.Tools;
using Quorate.WebConsole;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "console": the web console on this computer, with the credentials of etcdctl.</summary>
internal static class ConsoleCommand
{
    private static readonly Flag<long> s_port = Flag.Integer("port", 0, "Port to listen on; 0 chooses a free one")
        .Where(port => port is >= 0 and <= IPEndPoint.MaxPort, $"must be between 0 and {IPEndPoint.MaxPort}");
    private static readonly Flag<bool> s_readOnly = Flag.Boolean("read-only", "Refuse all changes");

    public static readonly CtlCommand Command = new("console", "",
        "Serves the web console on 127.0.0.1 until it is interrupted, and prints its URL. The console uses the endpoints and "
        + "credentials of etcdctl, so the browser needs no certificate or login. It also works with Go etcd",
        "etcdctl --profile admin.profile console", flags => flags.Add(s_port, s_readOnly, CommonFlags.SimpleOrJson), RunAsync);

    private static async Task<int> RunAsync(CtlContext context)
    {
        if (context.Arguments.Count > 0)
        {
            throw CommandException.BadArguments("console takes no arguments");
        }

        await using EtcdClient client = await context.CreateLastingClientAsync();

        // Listing the members makes wrong endpoints or credentials end the command at once. That test is skipped if the cluster
        // has no leader, because such an outage is a reason to open the console.
        if (!await SessionRoute.LacksLeaderAsync(client, CancellationToken.None))
        {
            await client.CallAsync((calls, options) =>
                new Cluster.ClusterClient(calls).MemberListAsync(new MemberListRequest(), options), isRead: true);
        }

        // The console shows commands for the user to run in this shell, and adds these flags to them. TLS files that were named
        // by environment variables are left out, because etcdctl refuses a flag such as --cacert while its variable is set.
        string[] flags = [.. context.Flags.ToArguments(ConnectionFlags.TlsFiles.Where(context.Flags.IsOnCommandLine))];
        using var signals = new SignalCancellation();
        using var server = new ConsoleServer(client, (int)context.Flags.Get(s_port), context.Flags.Get(s_readOnly), flags);
        context.Printer.Line(context.Printer.IsSimple ? server.Url : $$"""{"url":"{{server.Url}}"}""");
        Printer.Output.Flush();
        await Console.Error.WriteLineAsync("Open this URL in a browser. Keep it secret: it has your rights. Ctrl+C ends it.");
        await server.RunAsync(signals.Token);
        return ExitCodes.Success;
    }
}

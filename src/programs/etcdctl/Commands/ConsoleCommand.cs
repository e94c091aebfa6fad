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
    public static readonly CtlCommand Command = new("console", "",
        "Serves the web console on 127.0.0.1 until it is interrupted, and prints its URL. The console uses the endpoints and "
        + "credentials of etcdctl, so the browser needs no certificate or login. It also works with Go etcd",
        "etcdctl --profile admin.profile console", flags => flags
            .Add("port", FlagSet.Kind.Integer, "0", "Port to listen on; 0 chooses a free one")
            .Add("read-only", FlagSet.Kind.Boolean, "false", "Refuse all changes"), RunAsync);

    private static async Task<int> RunAsync(CtlContext context)
    {
        if (context.Arguments.Count > 0)
        {
            throw CommandException.BadArguments("console takes no arguments");
        }

        long port = context.Flags.Integer("port");
        if (port is < 0 or > IPEndPoint.MaxPort)
        {
            throw CommandException.BadArguments($"--port must be between 0 and {IPEndPoint.MaxPort}");
        }

        context.RequireSimpleOrJson();
        await using EtcdClient client = await context.CreateLastingClientAsync();

        // Wrong endpoints and credentials end the command. An outage does not: it is a reason to open the console.
        if (!await SessionRoute.LacksLeaderAsync(client, CancellationToken.None))
        {
            await client.CallAsync((calls, options) =>
                new Cluster.ClusterClient(calls).MemberListAsync(new MemberListRequest(), options), isRead: true);
        }

        // etcdctl refuses a flag whose variable is set.
        string[] flags = [.. ((string[])["profile", "cluster-secret", "cacert", "cert", "key"])
            .Where(name => context.Flags.IsSet(name) && context.Variable(ConnectionFlags.Variable(name)).Length == 0)
            .Select(name => $"--{name}={context.Flags.Text(name)}")];
        using var signals = new Signals();
        using var server = new ConsoleServer(client, (int)port, context.Flags.Boolean("read-only"), flags);
        context.Printer.Line(context.Printer.IsSimple ? server.Url : $$"""{"url":"{{server.Url}}"}""");
        Printer.Output.Flush();
        await Console.Error.WriteLineAsync("Open this URL in a browser. Keep it secret: it has your rights. Ctrl+C ends it.");
        await server.RunAsync(signals.Token);
        return ExitCodes.Success;
    }
}

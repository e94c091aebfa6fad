using System.Diagnostics;
using System.Globalization;
using Grpc.Core;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl.Output;
using Quorate.Protocol;
using Quorate.Tools;

namespace Quorate.Etcdctl.Commands;

/// <summary>The command "snapshot save": downloads a member's database into a file (spec 07 §8.5).</summary>
internal static class SnapshotCommand
{
    public static readonly IReadOnlyList<CtlCommand> All =
    [
        new("snapshot save", "<filename>",
            "Saves a snapshot of one member's database to a file. Give one endpoint, or a profile from which it chooses one",
            "etcdctl snapshot save backup.db", _ => { }, RunAsync),
    ];

    private static async Task<int> RunAsync(CtlContext context)
    {
        if (context.Arguments.Count != 1)
        {
            throw CommandException.BadArguments("snapshot save expects one argument <filename>");
        }

        _ = context.Printer;
        IReadOnlyList<string> endpoints = await context.TargetsAsync().ConfigureAwait(false);
        if (endpoints.Count > 1
            && (context.Flags.IsSet(ConnectionFlags.EndpointUrls) || !context.Flags.IsSet(ConnectionFlags.ProfileFile)))
        {
            throw new CommandException(ExitCodes.Interrupted,
                $"snapshot must be requested to one selected node, not multiple [{string.Join(' ', endpoints)}]");
        }

        string path = context.Arguments[0];
        try
        {
            endpoints = await context.FindCurrentTargetsAsync().ConfigureAwait(false);
            endpoints = endpoints.Count > 1 ? [await ChooseAsync(context, endpoints).ConfigureAwait(false)] : endpoints;
            string version = await DownloadAsync(context, endpoints, path).ConfigureAwait(false);
            Log("saved", ("path", path));
            context.Printer.Line($"Snapshot saved at {path}");
            if (version.Length > 0)
            {
                context.Printer.Line($"Server version {version}");
            }

            return ExitCodes.Success;
        }
        catch (Exception error) when (error is EtcdException or RpcException or OperationCanceledException)
        {
            Exception cause = error is OperationCanceledException ? EtcdErrors.ContextDeadlineExceeded : error;
            throw new CommandException(ExitCodes.Interrupted, ErrorText.Of(cause), cause);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCodes.Interrupted, $"could not write {path} ({ReasonOf(error)})");
        }
    }

    private static PartialFile Open(string path)
    {
        try
        {
            return new PartialFile(path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCodes.Interrupted,
                $"could not open {path}.part (open {path}.part: {ReasonOf(error)})");
        }
    }

    private static string ReasonOf(Exception error) => error switch
    {
        DirectoryNotFoundException => "no such file or directory",
        UnauthorizedAccessException => "permission denied",
        _ => error.Message,
    };

    /// <summary>
    /// Returns the first endpoint that completes a linearizable read. That rules out a member that is cut off from the cluster,
    /// whose snapshot could have old data.
    /// </summary>
    private static async Task<string> ChooseAsync(CtlContext context, IReadOnlyList<string> endpoints)
    {
        EtcdException? failure = null;
        foreach (string endpoint in endpoints)
        {
            await using EtcdClient client = await context.ConnectToOneAsync(endpoint).ConfigureAwait(false);
            try
            {
                await client.CallAsync((calls, options) => new Cluster.ClusterClient(calls)
                    .MemberListAsync(new MemberListRequest { Linearizable = true }, options), isRead: true,
                    timeout: context.CommandTimeout).ConfigureAwait(false);
                return endpoint;
            }
            catch (EtcdException error) when (error.Kind != EtcdErrorKind.PermissionDenied)
            {
                Log("skipped a member", ("endpoint", endpoint), ("error", ErrorText.Of(error)));
                failure = error;
            }
        }

        throw new CommandException(ExitCodes.Interrupted,
            "no member has confirmed that its data is current (--endpoints selects one regardless)", failure);
    }

    private static async Task<string> DownloadAsync(CtlContext context, IReadOnlyList<string> endpoints, string path)
    {
        const int HashSize = 32, Sector = 512;
        await using EtcdClient client = await context.ConnectAsync(endpoints).ConfigureAwait(false);
        await CtlContext.WaitForMemberAsync(client, CancellationToken.None, context.CommandTimeout).ConfigureAwait(false);
        using PartialFile partial = Open(path);
        FileStream file = partial.Stream;
        Log("created temporary db file", ("path", partial.Name));
        long started = Stopwatch.GetTimestamp();

        // Use a time limit only if the user has set one, because a large database takes long.
        using var limit = new CancellationTokenSource(context.Flags.IsSet(ConnectionFlags.CommandTimeout) ? context.CommandTimeout
            : Timeout.InfiniteTimeSpan);
        using AsyncServerStreamingCall<SnapshotResponse> stream = await client
            .OpenAsync((calls, callOptions) => new Maintenance.MaintenanceClient(calls)
                .Snapshot(new SnapshotRequest(), callOptions), limit.Token)
            .ConfigureAwait(false);
        Log("fetching snapshot", ("endpoint", endpoints[0]));
        string version = "";
        while (await stream.ResponseStream.MoveNext(limit.Token).ConfigureAwait(false))
        {
            version = stream.ResponseStream.Current.Version;
            await file.WriteAsync(stream.ResponseStream.Current.Blob.Memory).ConfigureAwait(false);
        }

        if (file.Length % Sector != HashSize)
        {
            throw new CommandException(ExitCodes.Interrupted, $"sha256 checksum not found [bytes: {file.Length}]");
        }

        Log("fetched snapshot", ("endpoint", endpoints[0]), ("size", GoText.Size(file.Length)),
            ("took", GoText.Duration(Stopwatch.GetElapsedTime(started))), ("etcd-version", version));
        partial.Commit();
        return version;
    }

    /// <summary>Logs progress to standard error, in the format of the server's log (spec 07 §3.2).</summary>
    private static void Log(string message, params (string Name, string Value)[] fields)
    {
        using var line = new MemoryStream();
        var json = new Output.JsonWriter(line);
        json.Object(() =>
        {
            json.Name("level").Text("info");
            json.Name("ts").Text(DateTime.UtcNow.ToString("yyyy-MM-ddTHH:mm:ss.ffffffZ", CultureInfo.InvariantCulture));
            json.Name("caller").Text("etcdctl");
            json.Name("msg").Text(message);
            foreach ((string name, string value) in fields)
            {
                json.Name(name).Text(value);
            }
        });
        Console.Error.WriteLine(System.Text.Encoding.UTF8.GetString(line.ToArray()));
    }
}

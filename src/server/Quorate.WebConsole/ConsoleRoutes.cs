using System.Buffers;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading.Channels;

namespace Quorate.WebConsole;

/// <summary>
/// What the console's web pages need beyond etcd's API. A member and etcdctl serve these routes alike. A request is a JSON
/// object, and its response has a line for each report of progress, and a last one with the result or the error.
/// </summary>
internal static class ConsoleRoutes
{
    public const string Prefix = "/quorate/console/";

    private const int MaxRequestBytes = 64 * 1024;
    private const int MaxWaitingLines = 64;
    private const int MaxReports = 2;

    /// <summary>
    /// While a route runs, an empty line is sent at this interval. It keeps proxies from closing an idle connection, and a
    /// failure to send it reveals that the page was closed.
    /// </summary>
    private static readonly TimeSpan s_heartbeat = TimeSpan.FromMilliseconds(250);

    private static readonly LargeRequestLimiter s_plans = new(1);

    /// <summary>A copy or a rename may run for minutes, which must not stall the short requests of an import.</summary>
    private static readonly LargeRequestLimiter s_moves = new(4);

    private static readonly Dictionary<string, Route> s_routes = new()
    {
        ["session"] = new(SessionRoute.DescribeAsync),
        ["sizes"] = new(PrefixSizeRoute.MeasureAsync, new LargeRequestLimiter(MaxReports)),
        ["relay"] = new(MemberRelayRoute.CallAsync) { IsRepeatable = false },
        ["members"] = new(MemberRoutes.ListAsync),
        ["members/join"] = new(MemberRoutes.PlanJoinAsync),
        ["members/start"] = new(MemberRoutes.PlanStartAsync),
        ["members/add"] = new(MemberRoutes.AddAsync, Writes: true),
        ["members/replace"] = new(MemberRoutes.ReplaceAsync, Writes: true),
        ["top"] = new(CallReportRoutes.TopAsync, new LargeRequestLimiter(MaxReports)),
        ["calls"] = new(CallReportRoutes.ListAsync, new LargeRequestLimiter(MaxReports)),
        ["limits"] = new(LimitRoute.ListAsync),
        ["export"] = new(ExportRoute.ExportAsync, new LargeRequestLimiter(1)),
        ["undo/plan"] = new(UndoRoutes.PlanAsync, s_plans),
        ["undo/write"] = new(UndoRoutes.WriteAsync, s_plans, Writes: true, caller => caller.MaxMessageBytes),
        ["move/plan"] = new(MoveRoutes.PlanAsync, s_moves, Writes: true),
        ["move/write"] = new(MoveRoutes.WriteAsync, s_moves, Writes: true),
        ["import/check"] = new(ImportRoute.CheckAsync, s_plans, Writes: true, _ => ImportRoute.MaxFileBytes),
        ["import/plan"] = new(ImportRoute.PlanAsync, s_plans, Writes: true, _ => ImportRoute.MaxFileBytes),
    };

    /// <summary>The paths of all routes, without <see cref="Prefix"/>.</summary>
    public static IEnumerable<string> Names => s_routes.Keys;

    /// <param name="path">Begins with <see cref="Prefix"/>.</param>
    public static async Task RespondAsync(ConsoleCaller caller, string path, Stream input, Stream output,
        CancellationToken cancellation)
    {
        try
        {
            Route route = s_routes.GetValueOrDefault(path[Prefix.Length..]) ?? throw ConsoleErrors.NotFound();
            if (route.Writes && caller.IsReadOnly)
            {
                throw ConsoleErrors.ReadOnly();
            }

            if (route.Queue == s_plans && caller.Group == CallerPrivilegeLevel.Strangers)
            {
                // A stranger is a user who is not logged in. If authentication is on, this call fails for such a user, who is
                // thus refused before the large request of an undo or an import is read into memory.
                await caller.Client.ListMembersAsync(cancellation);
            }

            await (route.Queue is { } queue
                ? queue.RunAsync(caller.Group, limit => ServeAsync(route, caller, input, output, limit), cancellation)
                : ServeAsync(route, caller, input, output, cancellation));
        }
        catch (Exception error) when (ConsoleErrors.IsForPage(error))
        {
            await output.WriteAsync(ConsoleErrors.ToLine(error), cancellation);
        }
    }

    /// <summary>Reads the body of a request.</summary>
    /// <exception cref="FormatException">It has more than <paramref name="limit"/> bytes.</exception>
    public static async Task<byte[]> ReadAsync(Stream input, int limit, CancellationToken cancellation)
    {
        using var body = new MemoryStream();
        byte[] piece = new byte[4096];
        while (await input.ReadAsync(piece, cancellation) is var count and > 0)
        {
            body.Write(piece, 0, count);
            if (body.Length > limit)
            {
                throw new FormatException($"the request has more than {limit} bytes");
            }
        }

        return body.ToArray();
    }

    private static async Task ServeAsync(Route route, ConsoleCaller caller, Stream input, Stream output,
        CancellationToken cancellation)
    {
        long base64Bytes = 4L * (route.MaxDataBytes?.Invoke(caller) ?? 0) / 3;
        int limit = int.CreateSaturating(MaxRequestBytes + base64Bytes);
        using JsonDocument body = RequestJson.Parse(await ReadAsync(input, limit, cancellation));
        JsonObject result = await RunAsync(route, caller, body.RootElement, output, cancellation);
        if (route.IsRepeatable && (caller.Client.Connection.HasRefusedToken
            || caller is { Group: CallerPrivilegeLevel.Strangers, Client.Options.Token: not null }))
        {
            // Some member has not accepted the page's token, so the result lacks its part. The page logs in, and asks again.
            result["isTokenRefused"] = true;
        }

        await output.WriteAsync(ToLine("result", result), cancellation);
    }

    private static async Task<JsonObject> RunAsync(Route route, ConsoleCaller caller, JsonElement body, Stream output,
        CancellationToken cancellation)
    {
        var lines = Channel.CreateBounded<Line>(MaxWaitingLines);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        await using var heartbeat = new Timer(_ => lines.Writer.TryWrite(new("\n"u8.ToArray())), null, s_heartbeat, s_heartbeat);
        Task<JsonObject> running = route.RunAsync(
            new ConsoleCall(caller, body, progress => lines.Writer.TryWrite(new(ToLine("progress", progress))), ended.Token)
            {
                SendAsync = progress => SendAsync(ToLine("progress", progress)),
            });
        Task finished = running.ContinueWith(_ => lines.Writer.Complete(), TaskScheduler.Default);
        try
        {
            await foreach (Line line in lines.Reader.ReadAllAsync(cancellation))
            {
                await output.WriteAsync(line.Bytes, cancellation);
                await output.FlushAsync(cancellation);
                line.Sent?.SetResult();
            }
        }
        finally
        {
            await ended.CancelAsync();
            await finished;
        }

        return await running;

        async Task SendAsync(ReadOnlyMemory<byte> bytes)
        {
            var sent = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            await lines.Writer.WriteAsync(new Line(bytes, sent), ended.Token);
            await sent.Task.WaitAsync(ended.Token);
        }
    }

    private static ReadOnlyMemory<byte> ToLine(string kind, JsonObject value)
    {
        var line = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(line))
        {
            new JsonObject { [kind] = value }.WriteTo(json);
        }

        line.Write("\n"u8);
        return line.WrittenMemory;
    }

    /// <param name="Queue">Limits how many requests run at once, for a route that needs much memory; otherwise null.</param>
    /// <param name="MaxDataBytes">How many bytes a request may carry in base64, beyond the usual limit; null for none.</param>
    private sealed record Route(Func<ConsoleCall, Task<JsonObject>> RunAsync, LargeRequestLimiter? Queue = null,
        bool Writes = false, Func<ConsoleCaller, int>? MaxDataBytes = null)
    {
        /// <summary>
        /// Whether the page may be told to repeat a request that has run. The relay is open to a read-only console, but some of
        /// the calls that it passes on change a member.
        /// </summary>
        public bool IsRepeatable { get; init; } = !Writes;
    }

    private readonly record struct Line(ReadOnlyMemory<byte> Bytes, TaskCompletionSource? Sent = null);
}

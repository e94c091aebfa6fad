using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading.Channels;

namespace Quorate.WebConsole;

/// <summary>
/// What the pages need beyond etcd's API. A member and etcdctl serve these routes alike. A request is a JSON object, and its
/// response has a line for each report of progress, and a last one with the result or the error.
/// </summary>
internal static class ConsoleRoutes
{
    public const string Prefix = "/quorate/console/";

    private const int MaxRequestBytes = 64 * 1024;
    private const int MaxWaitingLines = 64;

    /// <summary>Empty lines keep proxies from closing the connection, and only a write shows that a page has gone.</summary>
    private static readonly TimeSpan s_heartbeat = TimeSpan.FromMilliseconds(250);

    private static readonly Dictionary<string, Route> s_routes = new()
    {
        ["session"] = new(SessionRoute.DescribeAsync),
        ["sizes"] = new(SizesRoute.MeasureAsync),
        ["relay"] = new(RelayRoute.CallAsync),
        ["members"] = new(MemberRoutes.ListAsync),
        ["members/join"] = new(MemberRoutes.PlanJoinAsync),
        ["members/add"] = new(MemberRoutes.AddAsync, Writes: true),
        ["members/replace"] = new(MemberRoutes.ReplaceAsync, Writes: true),
    };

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

            using var body = JsonDocument.Parse(await ReadAsync(input, MaxRequestBytes, cancellation));
            if (body.RootElement.ValueKind != JsonValueKind.Object)
            {
                throw new FormatException("the request is not a JSON object");
            }

            JsonObject result = await RunAsync(route, caller, body.RootElement, output, cancellation);
            await output.WriteAsync(ToLine("result", result), cancellation);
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

    private static async Task<JsonObject> RunAsync(Route route, ConsoleCaller caller, JsonElement body, Stream output,
        CancellationToken cancellation)
    {
        var lines = Channel.CreateBounded<byte[]>(MaxWaitingLines);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        await using var heartbeat = new Timer(_ => lines.Writer.TryWrite([(byte)'\n']), null, s_heartbeat, s_heartbeat);
        Task<JsonObject> running = route.RunAsync(
            new ConsoleCall(caller, body, progress => lines.Writer.TryWrite(ToLine("progress", progress)), ended.Token));
        Task finished = running.ContinueWith(_ => lines.Writer.Complete(), TaskScheduler.Default);
        try
        {
            await foreach (byte[] line in lines.Reader.ReadAllAsync(cancellation))
            {
                await output.WriteAsync(line, cancellation);
                await output.FlushAsync(cancellation);
            }
        }
        finally
        {
            await ended.CancelAsync();
            await finished;
        }

        return await running;
    }

    private static byte[] ToLine(string kind, JsonObject value) =>
        Encoding.UTF8.GetBytes($"{{\"{kind}\":{value.ToJsonString()}}}\n");

    private sealed record Route(Func<ConsoleCall, Task<JsonObject>> RunAsync, bool Writes = false);
}

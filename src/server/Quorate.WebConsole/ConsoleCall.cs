using System.Text.Json;
using System.Text.Json.Nodes;
using Quorate.Admin.Plans;
using Quorate.Client;

namespace Quorate.WebConsole;

/// <summary>A page's request to one of the <see cref="ConsoleRoutes"/>.</summary>
/// <param name="Body">A JSON object.</param>
/// <param name="Report">Sends progress to the page. It does not block; a page that is far behind misses reports.</param>
/// <param name="Cancellation">Cancelled when the page has gone, or when a queued request exceeds its time limit.</param>
internal sealed record ConsoleCall(ConsoleCaller Caller, JsonElement Body, Action<JsonObject> Report,
    CancellationToken Cancellation)
{
    /// <summary>Sends progress that the page must not miss, and waits until the connection has accepted it.</summary>
    public required Func<JsonObject, Task> SendAsync { get; init; }

    public EtcdClient Client => Caller.Client;

    /// <summary>Returns a field as text; empty if it is missing.</summary>
    public string Text(string name) => Body.TryGetProperty(name, out JsonElement value) ? value.ToString() : "";

    public bool Flag(string name) => Body.TryGetProperty(name, out JsonElement value) && value.ValueKind == JsonValueKind.True;

    public long Revision() =>
        long.TryParse(Text("revision"), out long number) ? number : throw new ArgumentException("the request has no revision");

    /// <summary>The field "start": the revision before the first write of a plan to go back from; null without it.</summary>
    public long? Start() => Text("start") switch
    {
        "" => null,
        var text when long.TryParse(text, out long start) && start > 0 => start,
        _ => throw new ArgumentException("the request has no valid revision to go back to"),
    };

    public PlanDigest Digest() =>
        PlanDigest.Parse(Text("digest")) ?? throw new ArgumentException("the request has no digest of a plan");

    /// <summary>The field "leasedKeys", which has a value of the flag --leased-keys. Without it, they are skipped.</summary>
    public LeasePolicy Leases() => Text("leasedKeys") is { Length: > 0 } text
        ? LeasePolicy.Parse(text) ?? throw new ArgumentException("Choose a time to live from 1 second to 290 years.") : default;

    /// <summary>The field "member", which is a decimal id.</summary>
    public ulong MemberId() =>
        ulong.TryParse(Text("member"), out ulong id) ? id : throw new ArgumentException("the request has no valid member ID");
}

using System.Text.Json;
using System.Text.Json.Serialization;

namespace Quorate.Protocol;

/// <summary>What a member that was started with --join and without data says about itself.</summary>
/// <param name="Run">
/// A random token that is new at each start, so that a request to found a cluster is refused if it was meant for an earlier
/// process.
/// </param>
/// <param name="Obstacle">Why no cluster may be founded with this member now; null if nothing prevents that.</param>
internal sealed partial record WaitingMember(string Name, string Run, IReadOnlyList<string> JoinUrls, bool StaysLearner,
    string? Obstacle)
{
    /// <summary>
    /// The path on the client port. GET returns this record as JSON. POST with <c>?run=RUN&amp;size=N</c> asks the member to
    /// found a cluster. It answers 200 with the number of future voters, 409 with the reason if a later request may succeed, and
    /// 400 with the reason if not.
    /// </summary>
    public const string Path = "/quorate/founding";

    public IReadOnlyList<string> PeerUrls { get; init; } = [];

    /// <summary>Whether the member has data, or has not looked yet.</summary>
    public bool MayHaveData { get; init; }

    /// <summary>What has kept the member from joining for some seconds, and the remedy; otherwise null.</summary>
    public string? Problem { get; init; }

    /// <summary>
    /// Describes data near the member's data directory, which a new cluster would ignore or fence off (bar from use),
    /// and the remedy; null if there is none. Unlike an <c>Obstacle</c>, such data does not prevent a recovery.
    /// </summary>
    public string? OtherData { get; init; }

    /// <summary>Why the member serves no clients, with the remedy if one is known.</summary>
    public string Reason => Problem ?? (Obstacle is not null ? $"it {Obstacle}"
        : "it has no data, and has found no cluster yet. If there is none, run `etcdctl cluster init`");

    /// <summary>
    /// Parses the output of <see cref="ToJson"/>. Returns null if the text is malformed or lacks a required field.
    /// </summary>
    public static WaitingMember? FromJson(string json)
    {
        try
        {
            Body? body = JsonSerializer.Deserialize(json, JsonContext.Default.Body);
            return body is not { Name: { }, Run: { }, Join: { }, Peers: { } } ? null
                : new WaitingMember(body.Name, body.Run, body.Join.Split(','), body.Learner, body.Obstacle)
                {
                    PeerUrls = body.Peers.Split(',', StringSplitOptions.RemoveEmptyEntries),
                    MayHaveData = body.MayHaveData,
                    Problem = body.Problem,
                    OtherData = body.OtherData,
                };
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public string ToJson() => JsonSerializer.Serialize(new Body(Name, Run, string.Join(',', JoinUrls), StaysLearner, Obstacle,
        string.Join(',', PeerUrls), MayHaveData, Problem, OtherData), JsonContext.Default.Body);

    /// <summary>The record as it is sent, with commas between its URLs.</summary>
    private sealed record Body(string? Name, string? Run, string? Join, bool Learner, string? Obstacle, string? Peers,
        bool MayHaveData, string? Problem, string? OtherData);

    [JsonSerializable(typeof(Body))]
    [JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
    private sealed partial class JsonContext : JsonSerializerContext;
}

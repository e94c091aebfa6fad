using System.Buffers;
using System.Text;
using System.Text.Json;

namespace Quorate.Protocol;

/// <summary>What a member that was started with --join and without data says about itself.</summary>
/// <param name="Run">
/// A random token that is new at each start, so that a request to found a cluster is refused if it was meant for an earlier
/// process.
/// </param>
/// <param name="Obstacle">Why no cluster may be founded with this member now; null if nothing prevents that.</param>
internal sealed record WaitingMember(string Name, string Run, IReadOnlyList<string> JoinUrls, bool StaysLearner,
    string? Obstacle)
{
    /// <summary>
    /// The path on the client port. GET returns this record as JSON. POST with <c>?run=RUN&amp;size=N</c> asks the member to
    /// found a cluster. It answers 200 with the number of future voters, 409 with the reason if a later request may succeed, and
    /// 400 with the reason if not.
    /// </summary>
    public const string Path = "/quorate/founding";

    /// <summary>The member's peer URLs; empty if it runs Quorate 0.3.0, which does not report them.</summary>
    public IReadOnlyList<string> PeerUrls { get; init; } = [];

    /// <summary>Whether the member has data, or has not looked yet. 0.6.0 does not report it.</summary>
    public bool MayHaveData { get; init; }

    /// <summary>What has kept the member from joining for some seconds, and the remedy; otherwise null.</summary>
    public string? Problem { get; init; }

    /// <summary>
    /// Describes data in sibling directories of the member's data directory, which a new cluster would fence off (bar from use),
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
            using JsonDocument document = JsonDocument.Parse(json);
            JsonElement root = document.RootElement;
            return new WaitingMember(Text("name"), Text("run"), Text("join").Split(','), root.GetProperty("learner").GetBoolean(),
                root.GetProperty("obstacle").GetString())
            {
                PeerUrls = Optional("peers")?.Split(',', StringSplitOptions.RemoveEmptyEntries) ?? [],
                MayHaveData = root.TryGetProperty("mayHaveData", out JsonElement data) && data.GetBoolean(),
                Problem = Optional("problem"),
                OtherData = Optional("otherData"),
            };

            string? Optional(string name) => root.TryGetProperty(name, out JsonElement value) ? value.GetString() : null;
            string Text(string name) => root.GetProperty(name).GetString() ?? "";
        }
        catch (Exception error) when (error is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            return null;
        }
    }

    public string ToJson()
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer))
        {
            writer.WriteStartObject();
            writer.WriteString("name", Name);
            writer.WriteString("run", Run);
            writer.WriteString("join", string.Join(',', JoinUrls));
            writer.WriteBoolean("learner", StaysLearner);
            writer.WriteString("obstacle", Obstacle);
            writer.WriteString("peers", string.Join(',', PeerUrls));
            writer.WriteBoolean("mayHaveData", MayHaveData);
            writer.WriteString("problem", Problem);
            writer.WriteString("otherData", OtherData);
            writer.WriteEndObject();
        }

        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }
}

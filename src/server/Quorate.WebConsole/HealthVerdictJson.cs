using System.Text.Json.Nodes;
using Quorate.Protocol.Verdicts;

namespace Quorate.WebConsole;

/// <summary>
/// Converts a verdict, the assessment of a cluster's health that "etcdctl member status" prints, to JSON. Ids are decimal texts,
/// as in the JSON gateway.
/// </summary>
internal static class HealthVerdictJson
{
    public static JsonObject Of(ClusterVerdict verdict, Func<MemberObservation, JsonObject> describe) => new()
    {
        ["summary"] = verdict.Summary,
        ["failureTolerance"] = verdict.FailureTolerance,
        ["placement"] = Texts(verdict.Placement.Describe()),
        ["obstacles"] = Texts(verdict.Placement.DescribeObstacles()),
        ["changes"] = Texts(verdict.Placement.DescribeChanges()),
        ["survivesZone"] = verdict.Placement.CriticalZones is [],
        ["spares"] = new JsonArray([.. verdict.Placement.Spares.Select(DescribeSpare)]),
        ["concerns"] = new JsonArray([.. verdict.Concerns.Select(Describe)]),
        ["members"] = new JsonArray([.. verdict.Members.Select(describe)]),
    };

    public static JsonArray Texts(IEnumerable<string> texts) => new([.. texts.Select(text => (JsonNode)text)]);

    private static JsonObject DescribeSpare(Spare spare) => new()
    {
        ["name"] = spare.Name,
        ["zone"] = spare.Zone,
        ["condition"] = PlacementReport.StateOf(spare),
        ["peerUrls"] = Texts(spare.PeerUrls),
        ["clientUrls"] = Texts(spare.ClientUrls),
    };

    private static JsonObject Describe(Concern concern) => new()
    {
        ["kind"] = concern.KindName,
        ["isFault"] = concern.IsFault,
        ["member"] = $"{concern.MemberId}",
        ["text"] = concern.Text,
        ["command"] = concern.Command,
    };
}

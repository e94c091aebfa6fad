using System.Text.Json;
using System.Text.Json.Nodes;
using Quorate.Admin.Observing;
using Quorate.Protocol.Tenants;

namespace Quorate.WebConsole;

/// <summary>Gives the console's web pages what "etcdctl limit list" prints.</summary>
internal static class LimitRoute
{
    public static async Task<JsonObject> ListAsync(ConsoleCall call)
    {
        LimitReport report = await LimitReport.ReadAsync(call.Client, new LimitRequest(), call.Cancellation);
        IEnumerable<JsonObject> limits = report.Merged.Limits.Select(limit => new JsonObject
        {
            ["kind"] = JsonNamingPolicy.KebabCaseLower.ConvertName(limit.Kind.ToString()).Replace('-', ' '),
            ["subject"] = limit.Subject.ToBase64(),
            ["max"] = limit.Max,
            ["used"] = limit.Used,
            ["refusals"] = limit.Refusals,
        });
        return new JsonObject { ["limits"] = new JsonArray([.. limits]), ["notes"] = HealthVerdictJson.Texts(report.Notes) };
    }
}

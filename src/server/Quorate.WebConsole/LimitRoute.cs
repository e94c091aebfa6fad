using System.Text.Json.Nodes;
using Grpc.Core;
using Quorate.Admin.Observing;
using Quorate.Protocol.Tenants;

namespace Quorate.WebConsole;

/// <summary>
/// Lists the limits with their use in the whole cluster. Each member enforces a limit by itself, so the page gets the highest use
/// at any member, and the sum of their refusals.
/// </summary>
internal static class LimitRoute
{
    public static async Task<JsonObject> ListAsync(ConsoleCall call)
    {
        var members = await MemberSurvey.AskAsync(call.Client.Connection, ListAsync, response => response.Header,
            "Go etcd has no limits for users or prefixes", call.Cancellation);
        IEnumerable<JsonObject> limits = members.SelectMany(each => each.Response?.Limits ?? [])
            .GroupBy(limit => (limit.Kind, limit.Subject)).Select(same => new JsonObject
            {
                ["kind"] = same.Key.Kind == Limit.Types.Kind.WritesPerSecond ? "writes per second"
                    : same.Key.Kind.ToString().ToLowerInvariant(),
                ["subject"] = same.Key.Subject.ToBase64(),
                ["max"] = same.First().Max,
                ["used"] = same.Max(limit => limit.Used),
                ["refusals"] = same.Sum(limit => limit.Refusals),
            });
        return new JsonObject
        {
            ["limits"] = new JsonArray([.. limits]),
            ["notes"] = HealthVerdictJson.Texts(members.Where(each => each.Response is null)
                .Select(each => $"The use at {CallReportText.NameOf(each.Member)} is not known: {each.Error}.")),
        };
    }

    private static AsyncUnaryCall<LimitResponse> ListAsync(CallInvoker calls, CallOptions options) =>
        new Limits.LimitsClient(calls).LimitListAsync(new LimitRequest(), options);
}

using Grpc.Core;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.Tenants;

namespace Quorate.Admin.Observing;

/// <summary>
/// Limits with their use in the whole cluster. Each member enforces a limit by itself, so the report has the highest use at any
/// member, and the sum of their refusals.
/// </summary>
/// <param name="Notes">Sentences that say which members the figures lack.</param>
internal sealed record LimitReport(LimitResponse Merged, IReadOnlyList<string> Notes)
{
    /// <exception cref="EtcdException">No member responds, or none has limits.</exception>
    public static async Task<LimitReport> ReadAsync(EtcdClient client, LimitRequest request, CancellationToken cancellation)
    {
        try
        {
            return Merge(await MemberSurvey.AskAsync(client.Connection, ListAsync, response => response.Header,
                "Go etcd has no limits for users or prefixes", cancellation).ConfigureAwait(false));
        }
        catch (EtcdException error) when (error.Code == StatusCode.FailedPrecondition)
        {
            // A gRPC proxy does not list the members, but passes the call on to one of them.
            return new(await client.CallAsync(ListAsync, isRead: true, cancellation).ConfigureAwait(false),
                [$"The figures are those of one member: {CallReportText.Text(error.Message)}."]);
        }

        AsyncUnaryCall<LimitResponse> ListAsync(CallInvoker calls, CallOptions options) =>
            new Limits.LimitsClient(calls).LimitListAsync(request, options);
    }

    private static LimitReport Merge(IReadOnlyList<(Member Member, LimitResponse? Response, string Error)> members)
    {
        LimitResponse[] responses = [.. members.Select(each => each.Response).OfType<LimitResponse>()];
        IEnumerable<Limit> limits = responses.SelectMany(response => response.Limits)
            .GroupBy(limit => (limit.Kind, limit.Subject)).Select(same => new Limit(same.First())
            {
                Used = same.Max(limit => limit.Used),
                Refusals = same.Sum(limit => limit.Refusals),
            });
        IEnumerable<string> notes = members.Where(each => each.Response is null).Select(each => "The use at "
            + $"{CallReportText.Name(CallReportText.NameOf(each.Member))} is not known: {CallReportText.Text(each.Error)}.");
        return new(new LimitResponse { Header = responses.FirstOrDefault()?.Header ?? new(), Limits = { limits } }, [.. notes]);
    }
}

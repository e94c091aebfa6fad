using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Mvcc.Reading;
using Quorate.Server.Api.Tenants;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Calls;

/// <summary>The two steps of a read for a client: waiting until the local state is current, and planning the response.</summary>
internal sealed class CallReads(Member member, ServiceContext services)
{
    /// <summary>
    /// The bytes that a large read asks the memory budget to admit: twice what it needs while its rows are found and sent. The
    /// amount does not depend on the size of the response, whose key-value pairs are copied straight from the database.
    /// </summary>
    private const int ListSize = 32 * 1024;

    /// <summary>
    /// Completes when this member has applied all that was committed before the call, so that a read of its local state is
    /// linearizable. A failure is counted in the metrics, and thrown.
    /// </summary>
    public async ValueTask BarrierAsync(CancellationToken cancellation)
    {
        try
        {
            await member.ReadBarrierAsync(cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            CountFailedRead(error);
            throw;
        }
    }

    /// <summary>
    /// Starts a read barrier, like <c>BarrierAsync</c> but without an async method of its own. Once the result is complete,
    /// pass it to <see cref="EndReadBarrier"/>.
    /// </summary>
    internal ValueTask<object> BeginReadBarrier(ServerCallContext call)
    {
        try
        {
            return member.BeginReadBarrier(call as ClientCall, ServiceContext.UnpolledTokenOf(call));
        }
        catch (EtcdException refusal)
        {
            return ValueTask.FromException<object>(refusal);
        }
    }

    /// <summary>
    /// Finishes a read barrier from <c>BeginReadBarrier</c> that has completed. If it has failed, this counts that in the metrics
    /// and throws its error.
    /// </summary>
    internal void EndReadBarrier(ValueTask<object> completed)
    {
        try
        {
            _ = completed.Result;
        }
        catch (EtcdException error)
        {
            CountFailedRead(error);
            throw;
        }
    }

    /// <summary>
    /// Plans a response, that is, determines which rows it contains and how large it is, without copying them. If that takes more
    /// than a little work, this waits until the memory budget admits the call, and continues in turns of the fair scheduler. It
    /// also leaves this thread if a row must come from the disk. If planning fails, the response is disposed.
    /// </summary>
    /// <param name="limit">The limit that counts the response, and may refuse it; null for none.</param>
    internal async ValueTask<LazyResponse> PlanAsync(LazyResponse response, ServerCallContext call, ReadRateLimit? limit = null)
    {
        try
        {
            response.Account = services.AccountOf(call);
            services.FillHeader(response.Message);
            bool isPlanned = response.TryPlanFromCache()
                ?? await response.TryPlanFromDiskAsync(call.CancellationToken).ConfigureAwait(false);
            if (!isPlanned)
            {
                limit?.Check(response);
                response.Prolong();
                await ((call as ClientCall)?.AdmitAsync(ListSize) ?? Task.CompletedTask).ConfigureAwait(false);
                await response.PlanAsync(call.CancellationToken, limit is null ? null : limit.Check).ConfigureAwait(false);
            }

            limit?.Admit(response, mayRefuse: true);
            (call as ClientCall)?.Result ??= response;
            return response;
        }
        catch
        {
            response.Dispose();
            throw;
        }
    }

    private void CountFailedRead(EtcdException error) =>
        (error.Kind == EtcdErrorKind.TimedOut ? member.Options.Metrics.SlowReads : member.Options.Metrics.FailedReads).Add();
}

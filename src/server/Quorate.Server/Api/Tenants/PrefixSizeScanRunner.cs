using Quorate.Diagnostics.Logging;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Replication.Running;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Runs the scans that measure the size of prefixes, in turns of the fair scheduler. All scans together get the processor share
/// of one caller.
/// </summary>
internal sealed class PrefixSizeScanRunner(Member member)
{
    private static readonly TimeSpan s_longestWait = TimeSpan.FromSeconds(1);

    private readonly AccountJobQueue _jobs = new();

    /// <summary>Runs a scan to its end. Returns false if it has failed, for example because the member has stopped.</summary>
    /// <param name="beginsAtOnce">Whether the first step, which completes a small prefix, needs no turn.</param>
    public async Task<bool> RunAsync(HistorySizeScan scan, bool beginsAtOnce = false)
    {
        var job = new Job(FairScheduler.Shared, _jobs);
        try
        {
            for (bool hasMore = !beginsAtOnce || scan.Step(); hasMore; hasMore = scan.Step())
            {
                await job.TurnAsync();
            }

            return true;
        }
        catch (Exception error)
        {
            if (error is not EtcdException { Kind: EtcdErrorKind.ServerStopped })
            {
                member.Options.Log?.Invoke(LogLevel.Warn, "failed to measure a prefix for its limit", [("error", error.Message)]);
            }

            return false;
        }
    }

    /// <summary>
    /// Waits for a scan for at most <c>s_longestWait</c>. Writes under the scanned prefix wait for the returned task, and the
    /// scan of a large prefix must not make them time out.
    /// </summary>
    public async Task WaitBrieflyAsync(Task scan) =>
        await scan.WaitAsync(s_longestWait, member.Options.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}

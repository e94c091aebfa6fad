using System.Runtime.CompilerServices;

namespace Quorate.Client;

/// <summary>Elections. To become a candidate, use <see cref="RunAsLeaderAsync"/> or a session.</summary>
public sealed partial class EtcdClient
{
    private static readonly TimeSpan s_campaignPause = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// Runs a function in one process at a time. The function starts when this process wins the election with the given name. If
    /// the process may have lost the leadership, the function is cancelled, and runs again when the process wins again. The
    /// method returns when the function returns. Outages of any length do not end it.
    /// </summary>
    /// <param name="value">The value that other clients read to find out who leads.</param>
    /// <param name="work">
    /// The function. Its token is cancelled when the leadership may be lost. It should then return quickly.
    /// </param>
    /// <param name="ttl">
    /// How long the other candidates wait before they replace a leader that has crashed; 60 seconds if it is null.
    /// A new Raft leader or a restart of the cluster starts this time again.
    /// </param>
    /// <exception cref="EtcdException">
    /// The cluster refused the request, or the function failed with an error that is not transient.
    /// </exception>
    public async Task RunAsLeaderAsync(string name, EtcdBytes value, Func<Leadership, CancellationToken, Task> work,
        TimeSpan? ttl = null, CancellationToken cancellation = default)
    {
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            EtcdSession? session = null;
            bool hasLed = false;
            string reason;
            try
            {
                session = await OpenSessionAsync(ttl, cancellation).ConfigureAwait(false);
                await using Leadership leadership = await session.CampaignAsync(name, value, cancellation).ConfigureAwait(false);
                hasLed = true;
                using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation, session.Lost);
                await work(leadership, stop.Token).ConfigureAwait(false);
                if (!session.IsLost)
                {
                    return;
                }

                reason = "the lease was lost";
            }
            catch (OperationCanceledException) when (session is { IsLost: true } && !cancellation.IsCancellationRequested)
            {
                reason = "the lease was lost";
            }
            catch (EtcdException error) when ((error.IsTransient || session is { IsLost: true })
                && !cancellation.IsCancellationRequested)
            {
                reason = error.Message;
            }
            finally
            {
                if (session is not null)
                {
                    await session.DisposeAsync().ConfigureAwait(false);
                }
            }

            if (hasLed)
            {
                Connection.Log.LeadershipOver(name, reason);
            }

            await Task.Delay(s_campaignPause, Options.TimeProvider, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Finds the leader of an election. Returns null if there is none. The value is the one that the leader proclaimed.
    /// </summary>
    public async Task<EtcdPair?> GetLeaderAsync(string name, CancellationToken cancellation = default) =>
        (await FirstAsync(name, isAgain: false, cancellation).ConfigureAwait(false)).Pairs is [var leader, ..] ? leader : null;

    /// <summary>
    /// Returns the leader of an election, and then each new leader or proclamation. It may skip leaders that resigned quickly.
    /// </summary>
    public async IAsyncEnumerable<EtcdPair> ObserveLeaderAsync(string name,
        [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        EtcdPair? last = null;
        while (true)
        {
            RangeResult first = await FirstAsync(name, isAgain: last is not null, cancellation).ConfigureAwait(false);
            EtcdPair? leader = first.Pairs.Count > 0 ? first.Pairs[0] : null;
            if (leader is not null && leader.ModRevision != last?.ModRevision)
            {
                yield return last = leader;
            }

            // Without a leader, the first new key in the election belongs to the next leader.
            KeyRange range = leader is null ? KeyRange.Prefix(name + "/") : (EtcdBytes)leader.Key;
            var options = new WatchOptions { StartRevision = first.Revision + 1, PutsOnly = leader is null };
            await using IAsyncEnumerator<WatchBatch> changes = FollowAsync(range, options, cancellation)
                .GetAsyncEnumerator(cancellation);
            while (await NextAsync(changes).ConfigureAwait(false) is { } batch)
            {
                bool isOver = leader is null && batch.Events.Count > 0;
                foreach (WatchEvent change in batch.Events)
                {
                    if (change.IsDelete)
                    {
                        isOver = true;
                        break;
                    }

                    yield return last = change.Pair;
                    if (leader is null)
                    {
                        break;
                    }
                }

                if (isOver)
                {
                    break;
                }
            }
        }
    }

    /// <param name="isAgain">
    /// The caller has already received an answer, so the method waits for the end of an outage instead of failing.
    /// </param>
    private async Task<RangeResult> FirstAsync(string name, bool isAgain, CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                return await RangeAsync(KeyRange.Prefix(name + "/"),
                    new RangeOptions { SortBy = SortField.CreateRevision, Limit = 1 }, cancellation).ConfigureAwait(false);
            }
            catch (EtcdException error) when (isAgain && error.IsTransient)
            {
                await Task.Delay(s_campaignPause, Options.TimeProvider, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Reads the next changes. Returns null if they were compacted, so that the caller reads the current leader.
    /// </summary>
    private static async Task<WatchBatch?> NextAsync(IAsyncEnumerator<WatchBatch> changes)
    {
        try
        {
            return await changes.MoveNextAsync().ConfigureAwait(false) ? changes.Current : null;
        }
        catch (EtcdCompactedException)
        {
            return null;
        }
    }
}

using System.Runtime.CompilerServices;
using Grpc.Core;

namespace Quorate.Client;

/// <summary>Elections. To become a candidate, use <see cref="RunAsLeaderAsync"/> or a session.</summary>
public partial class EtcdClient
{
    private static readonly TimeSpan s_campaignPause = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// Runs a function in one process at a time. The function starts when this process wins the election with the given name. If
    /// the process may have lost the leadership, the function is cancelled, and runs again when the process wins again. The
    /// method returns when the function returns without having lost the leadership. The method outlasts outages of any length,
    /// alarms, restores, and the removal of its key or lease.
    /// </summary>
    /// <param name="value">The value that other clients read to find out who leads.</param>
    /// <param name="work">
    /// The function. Its token is cancelled with <see cref="Leadership.Lost"/>. It should then return within a fifth of the time
    /// to live.
    /// </param>
    /// <param name="ttl">
    /// How long the other candidates wait before they replace a leader that has crashed; 60 seconds if it is null.
    /// A new Raft leader or a restart of the cluster starts this time again.
    /// </param>
    /// <exception cref="EtcdException">
    /// The cluster refused the user or the arguments, or the function failed with an error that is not transient.
    /// </exception>
    public virtual async Task RunAsLeaderAsync(string name, EtcdBytes value, Func<Leadership, CancellationToken, Task> work,
        TimeSpan? ttl = null, CancellationToken cancellation = default)
    {
        ArgumentNullException.ThrowIfNull(work);
        var queue = new LockQueue(name);
        BackgroundLoop campaigns = CreateLoop($"The campaign in the election {name}");
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            Leadership leadership;
            try
            {
                leadership = await Leadership.OfAsync(LockQueueEntry.AcquireAsync(this, ttl, queue, value, CancellationToken.None,
                    cancellation)).ConfigureAwait(false);
            }
            catch (EtcdException error) when (!IsLastingRefusal(error))
            {
                await campaigns.BackOffAsync(error, cancellation).ConfigureAwait(false);
                continue;
            }

            if (await LeadAsync(leadership, work, cancellation).ConfigureAwait(false) is not { } reason)
            {
                return;
            }

            Connection.Log.LeadershipOver(name, reason);
            await Task.Delay(s_campaignPause, Options.TimeProvider, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Finds the leader of an election. Returns null if there is none. The value is the one that the leader proclaimed.
    /// </summary>
    public virtual async Task<EtcdPair?> GetLeaderAsync(string name, CancellationToken cancellation = default) =>
        (await new LockQueue(name).ReadFirstAsync(this, cancellation).ConfigureAwait(false)).Entry;

    /// <summary>
    /// Returns the leader of an election, and then each new leader or proclamation. It may skip leaders that resigned quickly.
    /// </summary>
    public virtual async IAsyncEnumerable<EtcdPair> ObserveLeaderAsync(string name,
        [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        var queue = new LockQueue(name);
        EtcdPair? last = null;
        for (bool isAgain = false; ; isAgain = true)
        {
            (EtcdPair? leader, long revision) = await FirstAsync(queue, isAgain, cancellation).ConfigureAwait(false);
            if (leader is not null && leader != last)
            {
                yield return last = leader;
            }

            // If the election has a leader, watch its key. Otherwise watch all keys of the election, because the first candidate
            // to put its key becomes the leader.
            KeyRange range = leader is null ? queue.Range : (EtcdBytes)leader.Key;
            var options = new WatchOptions { StartRevision = revision + 1, PutsOnly = leader is null };
            await using IAsyncEnumerator<WatchBatch> changes = FollowAsync(range, options, cancellation)
                .GetAsyncEnumerator(cancellation);
            bool isOver = false;
            while (!isOver && await NextAsync(changes).ConfigureAwait(false) is { } batch)
            {
                foreach (WatchEvent change in batch.Events)
                {
                    bool isEntry = !change.IsDelete && queue.IsEntry(change.Pair);
                    if (isEntry)
                    {
                        yield return last = change.Pair;
                    }

                    isOver = leader is null ? isEntry : !isEntry;
                    if (isOver)
                    {
                        break;
                    }
                }
            }
        }
    }

    /// <summary>Runs the function of a leader and resigns.</summary>
    /// <returns>The reason to campaign again; null if the function has finished.</returns>
    private static async Task<string?> LeadAsync(Leadership leadership, Func<Leadership, CancellationToken, Task> work,
        CancellationToken cancellation)
    {
        const string Lost = "its key or its lease was lost";
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation, leadership.Lost);
        try
        {
            await work(leadership, stop.Token).ConfigureAwait(false);
            return leadership.IsLost ? Lost : null;
        }
        catch (EtcdConditionException error) when (leadership.IsHeld.Equals(error.Condition))
        {
            // A transaction that requires the leadership can fail before the watch on the leader's key has reported the loss.
            return Lost;
        }
        catch (OperationCanceledException) when (leadership.IsLost && !cancellation.IsCancellationRequested)
        {
            return Lost;
        }
        catch (EtcdException error) when ((error.IsTransient || leadership.IsLost) && !cancellation.IsCancellationRequested)
        {
            return error.Message;
        }
        finally
        {
            // Unlink the function's token first. The function has returned, and resigning must not cancel its token afterwards.
            stop.Dispose();
            await leadership.EndAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Whether the cause of an error is in the options or arguments, so that another campaign would fail too.</summary>
    private bool IsLastingRefusal(EtcdException error) => !error.IsTransient && error.Code switch
    {
        StatusCode.PermissionDenied or StatusCode.Unavailable => true,
        StatusCode.InvalidArgument => error.Kind != EtcdErrorKind.AuthOldRevision,
        StatusCode.Unauthenticated => Options.User is null,
        _ => error.Kind is EtcdErrorKind.LeaseTtlTooLarge or EtcdErrorKind.PermissionDenied,
    };

    /// <param name="isAgain">
    /// The caller has already received an answer, so the method waits for the end of an outage instead of failing.
    /// </param>
    private async Task<(EtcdPair? Entry, long Revision)> FirstAsync(LockQueue queue, bool isAgain, CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                return await queue.ReadFirstAsync(this, cancellation).ConfigureAwait(false);
            }
            catch (EtcdException error) when (isAgain && (error.IsTransient || error.RetryAfter is not null))
            {
                await Task.Delay(s_campaignPause, Options.TimeProvider, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Reads the next changes. Returns null if they were compacted or the watch was interrupted, so that the caller reads the
    /// current leader again.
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

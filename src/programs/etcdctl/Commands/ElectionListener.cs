using Google.Protobuf;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Follows the leader of an election with ordinary reads and watches, which move to another member if theirs is cut off from the
/// cluster. The election service is not used, because in Quorate 0.5 and earlier its stream stays open at such a member and keeps
/// showing the old leader.
/// </summary>
/// <param name="report">
/// Called once for each new leader, and for each new value that a leader proclaims. One is missed only if its revision is
/// compacted before it is seen, or while watches are refused.
/// </param>
internal sealed class ElectionListener(EtcdClient client, byte[] name, Action<RangeResponse> report)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);

    private readonly KeyRange _candidates = KeyRange.Prefix((byte[])[.. name, (byte)'/']);
    private KeyValue? _reported;

    /// <summary>
    /// The last revision that was processed, at which the candidates are read again after an interruption. It is 0, which reads
    /// the newest revision, at the start and whenever the changes after that revision cannot be watched.
    /// </summary>
    private long _seen;

    /// <summary>Listens until it is cancelled, through any outage.</summary>
    /// <exception cref="EtcdException">The cluster refuses the user.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            try
            {
                await FollowAsync(cancellation).ConfigureAwait(false);
            }
            catch (EtcdException error) when (error.Kind is EtcdErrorKind.Compacted or EtcdErrorKind.FutureRevision)
            {
                _seen = 0;
            }
            catch (Exception error) when (cancellation.IsCancellationRequested || error is EtcdException { IsTransient: true })
            {
                // After a cancellation, the loop's condition ends it. After a transient error, the next round resumes where this
                // one was interrupted.
            }

            await Task.Delay(s_pause, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Reads the candidates, of which the oldest is the leader, and keeps that list current from a watch until the watch ends. A
    /// change of leader therefore needs no further call.
    /// </summary>
    private async Task FollowAsync(CancellationToken cancellation)
    {
        var all = new RangeRequest
        {
            Key = _candidates.Key,
            RangeEnd = _candidates.End,
            Revision = _seen,
            SortTarget = RangeRequest.Types.SortTarget.Create,
            SortOrder = RangeRequest.Types.SortOrder.Ascend,
        };
        RangeResponse read = await client.AtAllowedRateAsync(
            () => client.CallAsync(all, EtcdClient.StartRange, isRead: true, cancellation), cancellation).ConfigureAwait(false);
        OrderedDictionary<ByteString, KeyValue> oldestFirst = new(read.Kvs.Select(pair => KeyValuePair.Create(pair.Key, pair)));
        _seen = _seen > 0 ? _seen : read.Header.Revision;
        Report(read.Header, oldestFirst.Values.FirstOrDefault());

        WatchCreateRequest changes = EtcdClient.ToRequest(_candidates, new() { StartRevision = _seen + 1 });
        using var watch = new WatchReader(client, changes, cancellation) { EndsAfterInterruption = true };
        WatchResponse response;
        while (!(response = await watch.ReadAsync().ConfigureAwait(false)).Canceled)
        {
            // All changes of a revision are applied before the leader is reported. A candidate that is deleted in the same
            // revision as the leader has never led, and must not be shown.
            foreach (IGrouping<long, Event> revision in response.Events.GroupBy(change => change.Kv.ModRevision))
            {
                foreach (Event change in revision)
                {
                    if (change.Type == Event.Types.EventType.Delete)
                    {
                        oldestFirst.Remove(change.Kv.Key);
                    }
                    else
                    {
                        oldestFirst[change.Kv.Key] = change.Kv;
                    }
                }

                _seen = revision.Key;
                Report(new ResponseHeader(response.Header) { Revision = revision.Key }, oldestFirst.Values.FirstOrDefault());
            }
        }

        if (response.Created)
        {
            // The member has refused the watch, for example because of a limit. Poll the newest state until it accepts one.
            _seen = 0;
        }
    }

    private void Report(ResponseHeader header, KeyValue? leader)
    {
        if (leader is not null && !leader.Equals(_reported))
        {
            _reported = leader;
            report(new RangeResponse { Header = header, Count = 1, Kvs = { leader } });
        }
    }
}

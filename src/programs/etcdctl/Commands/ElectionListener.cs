using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Follows the leader of an election with reads and watches, which leave a member that is cut off. The election service would
/// not do: at Quorate 0.5 and earlier, its stream stays open there and shows the old leader.
/// </summary>
/// <param name="report">Called once for each leader and each proclamation.</param>
internal sealed class ElectionListener(EtcdClient client, byte[] name, Action<RangeResponse> report)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);

    private readonly KeyRange _candidates = KeyRange.Prefix((byte[])[.. name, (byte)'/']);
    private KeyValue? _reported;

    /// <summary>Listens until it is cancelled, through any outage.</summary>
    /// <exception cref="EtcdException">The cluster refuses the user.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        while (!cancellation.IsCancellationRequested)
        {
            try
            {
                for (long? revision = 0; revision is not null;)
                {
                    revision = await FollowLeaderAsync(revision.Value, cancellation).ConfigureAwait(false);
                }
            }
            catch (Exception error) when (cancellation.IsCancellationRequested
                || error is EtcdException { IsTransient: true } or EtcdException { Kind: EtcdErrorKind.Compacted })
            {
                // The loop ends, or reads the current leader.
            }

            await Task.Delay(s_pause, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Returns the revision at which the leader's key is deleted; null if the watch ends before that.</summary>
    /// <param name="revision">The revision of that leader, so that no short-lived one is skipped; 0 for the current one.</param>
    private async Task<long?> FollowLeaderAsync(long revision, CancellationToken cancellation)
    {
        var oldest = new RangeRequest
        {
            Key = _candidates.Key,
            RangeEnd = _candidates.End,
            SortTarget = RangeRequest.Types.SortTarget.Create,
            SortOrder = RangeRequest.Types.SortOrder.Ascend,
            Limit = 1,
            Revision = revision,
        };
        RangeResponse read = await client.CallAsync((calls, options) => new KV.KVClient(calls).RangeAsync(oldest, options),
            isRead: true, cancellation).ConfigureAwait(false);
        KeyValue? leader = read.Kvs.FirstOrDefault();
        read.Header.Revision = revision > 0 ? revision : read.Header.Revision;
        Report(read.Header, leader);

        WatchCreateRequest changes = EtcdClient.ToRequest(_candidates, new() { StartRevision = read.Header.Revision + 1 });
        using var watch = new WatchReader(client, changes, cancellation) { EndsAfterInterruption = true };
        while (await watch.ReadAsync().ConfigureAwait(false) is { Canceled: false } response)
        {
            // Without a leader, the first candidate wins.
            foreach (Event change in response.Events.Where(change => leader is null || change.Kv.Key == leader.Key))
            {
                if (change.Type == Event.Types.EventType.Delete)
                {
                    return change.Kv.ModRevision;
                }

                leader = change.Kv;
                Report(new ResponseHeader(response.Header) { Revision = leader.ModRevision }, leader);
            }
        }

        return null;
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

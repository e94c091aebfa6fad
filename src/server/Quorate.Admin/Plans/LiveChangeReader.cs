using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>Reads past changes of a prefix from a running cluster, with a watch that ends at a given revision.</summary>
internal static class LiveChangeReader
{
    /// <summary>
    /// How many progress reports in a row show that a watch has delivered all changes. One should be enough, but before 3.4.25
    /// and 3.5.8, etcd reports its progress while it still has changes to send (spec 02 §7.5). It sends those every 100 ms, so
    /// several reports without a change between them mean that none is left.
    /// </summary>
    private const int ReportsAtEnd = 3;

    /// <summary>
    /// The number of progress requests without any response after which the watch is given up. At one request every 100 ms, that
    /// takes five minutes.
    /// </summary>
    private const int MaxQuestions = 3000;

    private static readonly TimeSpan s_quiet = TimeSpan.FromMilliseconds(100);

    /// <summary>How long to wait for further changes behind etcd's gRPC proxy.</summary>
    private static readonly TimeSpan s_quietAtProxy = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Returns the changes in the revisions from <c>first</c> to <c>last</c>, both inclusive. The cluster must have reached
    /// <c>last</c> already.
    /// </summary>
    /// <param name="keys">The keys to read instead of the prefix.</param>
    /// <exception cref="EtcdCompactedException">One of the revisions is compacted.</exception>
    /// <exception cref="EtcdException">The user may not read the prefix, or the connection was lost.</exception>
    public static async IAsyncEnumerable<Event> ReadAsync(LivePrefixClient live, long first, long last,
        [EnumeratorCancellation] CancellationToken cancellation, KeyRange? keys = null)
    {
        if (first > last)
        {
            yield break;
        }

        // One revision may have a million changes, which would exceed the size limit of a single response. The watch therefore
        // lets the member send a revision in fragments.
        KeyRange range = keys ?? live.Range;
        var create = new WatchCreateRequest { Key = range.Key, RangeEnd = range.End, StartRevision = first };
        create.Fragment = true;
        create.WatchId = OwnWatchChannel.WatchId;
        using var watch = new WatchReader(live.Client, create, cancellation)
        {
            NeverResumes = true,
            ReportsCreation = true,
            StartLimit = live.Client.StartLimit,
        };
        bool isAtProxy = false;
        for (int reports = 0; reports < ReportsAtEnd;)
        {
            WatchResponse response = await (isAtProxy ? ReceiveFromProxyAsync(watch) : ReceiveAsync(watch))
                .ConfigureAwait(false);
            if (response.Canceled)
            {
                throw response.CompactRevision > 0 ? new EtcdCompactedException(response.CompactRevision)
                    : EtcdClient.Refusal(response.CancelReason);
            }

            if (response.Created)
            {
                isAtProxy = response.WatchId != OwnWatchChannel.WatchId;
                continue;
            }

            foreach (Event change in response.Events.TakeWhile(change => change.Kv.ModRevision <= last))
            {
                yield return change;
            }

            long reached = response.Events.Count > 0 ? response.Events[^1].Kv.ModRevision : 0;
            if (reached > last || (reached == last && !response.Fragment))
            {
                yield break;
            }

            reports = reached == 0 && response.Header.Revision >= last ? reports + 1 : 0;
        }
    }

    /// <summary>
    /// Waits for the next response of etcd's gRPC proxy, which refuses progress requests. Only a change in or after the last
    /// revision can show there that the list is complete.
    /// </summary>
    private static async Task<WatchResponse> ReceiveFromProxyAsync(WatchReader watch)
    {
        try
        {
            return await watch.ReadAsync().WaitAsync(s_quietAtProxy).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            throw new EtcdException(StatusCode.Unimplemented,
                "etcd's gRPC proxy cannot tell whether more changes follow, so give a member's address in --endpoints");
        }
    }

    /// <summary>
    /// Waits for the next response. Whenever none has come for 100 ms, it requests a progress report, which shows the caller how
    /// far the watch has come.
    /// </summary>
    private static async Task<WatchResponse> ReceiveAsync(WatchReader watch)
    {
        Task<WatchResponse> next = watch.ReadAsync();
        for (int questions = 0; questions < MaxQuestions; questions++)
        {
            await ((Task)next).WaitAsync(s_quiet).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (next.IsCompleted)
            {
                return await next.ConfigureAwait(false);
            }

            await watch.RequestProgressAsync().ConfigureAwait(false);
        }

        throw new EtcdException(StatusCode.DeadlineExceeded, "the member has sent no changes for five minutes");
    }
}

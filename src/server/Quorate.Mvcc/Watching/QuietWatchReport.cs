using Google.Protobuf;
using Quorate.Protocol;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// Tells a client since when each of its watches has had no event, so that one request covers all streams of its connection.
/// </summary>
/// <remarks>
/// The report passes through the feed's backlog, behind the events of all revisions up to its own. A watcher that is synced by
/// then has had each of those events queued, which has moved <c>Watcher.Next</c> past it. So its range has no event from
/// <c>Next</c> up to that revision. This is a fact about the keys, which holds whether or not the queued events ever arrive.
/// </remarks>
internal static class QuietWatchReport
{
    /// <summary>The steps that queue the report. A part that finds no memory is dropped, which only leaves watches out.</summary>
    /// <param name="streams">All streams of the feed.</param>
    public static IEnumerator<int> Queue(WatchStream asking, IReadOnlyCollection<WatchStream> streams, long revision)
    {
        yield return streams.Count / 16;
        var list = new QuietWatchList();
        foreach (WatchStream stream in streams.Where(each => each.Footprint == asking.Footprint).ToArray())
        {
            yield return stream.Watchers.Count / 16;
            foreach (Watcher watcher in stream.Watchers.ToArray())
            {
                if (watcher.IsAt(revision))
                {
                    list.Ids.Add(watcher.Id);
                    list.Since.Add(watcher.Next);
                }

                if (list.Ids.Count == QuietWatches.MaxPerList)
                {
                    Offer();
                }

                yield return 1;
            }
        }

        if (list.Ids.Count > 0)
        {
            Offer();
        }

        void Offer()
        {
            asking.Queue.OfferAnswer(
                new WatchOutput { WatchId = QuietWatches.ResponseId, Revision = revision, Appendix = list.ToByteArray() });
            list.Ids.Clear();
            list.Since.Clear();
        }
    }
}

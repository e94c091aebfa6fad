using Google.Protobuf;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;

namespace Quorate.Mvcc;

/// <summary>
/// What all writes share: the revision that they make, and the reads for their response. The operations themselves are in
/// Keyspace.Put.cs, Keyspace.Delete.cs and Keyspace.Txn.cs.
/// </summary>
/// <remarks>
/// Some responses to writes contain key-value pairs, such as previous values. The applier does not read these, because that could
/// take any amount of time and memory. It only notes which range is to be read at which position in the history. The member that
/// the client is connected to reads the pairs afterwards, as for a range request. The other members skip the reading, which has
/// no effect on the store.
/// </remarks>
internal sealed partial class Keyspace
{
    private readonly List<NotedRead> _reads = [];
    private readonly RevisionWriter _changes;

    /// <summary>The number of changes in the last revision that <c>CompleteRevision</c> has completed.</summary>
    private int _lastChanges;

    private long NextRevision => _state.Revision + 1;

    /// <summary>
    /// The revision at which the request that is being applied reads: the current one until the request makes its first change,
    /// and from then on the next one, which contains its changes.
    /// </summary>
    private long ReadRevision => _changes.Count > 0 ? NextRevision : _state.Revision;

    /// <summary>Applies a put, a deletion or a transaction. If it throws, nothing has changed.</summary>
    /// <returns>
    /// The response message, or a <see cref="LazyResponse"/> if the response must contain key-value pairs and
    /// <paramref name="hasCaller"/> says that a client waits for it.
    /// </returns>
    internal object Write(IMessage request, bool hasCaller)
    {
        _reads.Clear();
        IMessage message = request switch
        {
            PutRequest put => ApplyPut(put),
            TxnRequest txn => ApplyTxn(txn),
            _ => ApplyDelete((DeleteRangeRequest)request),
        };
        if (_reads.Count == 0 || !hasCaller)
        {
            return message;
        }

        return ResponseOf(message, [.. _reads], _lastChanges);
    }

    /// <summary>
    /// Turns a result of <see cref="Write"/> into its response message. For a <see cref="LazyResponse"/>, it reads the key-value
    /// pairs into the message and disposes the result.
    /// </summary>
    internal static IMessage Complete(object written)
    {
        using var response = written as LazyResponse;
        return response?.ToMessage() ?? (IMessage)written;
    }

    /// <summary>
    /// Completes a revision: makes it visible to readers and notifies watchers. Does nothing if no key was changed.
    /// </summary>
    /// <remarks>
    /// The order matters to readers, which use no lock. The rows and the index are complete before the revision is published, so
    /// a reader that sees the revision finds all its changes. Watchers are notified last, so a watcher that has to read this
    /// revision from the store finds it there.
    /// </remarks>
    private void CompleteRevision()
    {
        if (_changes.Count == 0)
        {
            return;
        }

        ChangeList changes = _changes.Complete();
        long revision = NextRevision;
        _lastChanges = changes.Count;
        _state.Packer.Pack(changes.Count, revision);
        Index.Publish(revision);
        _state.Revision = revision;
        Changed?.Invoke(revision, changes);
        LimitRetainedMemory();
    }

    private LazyResponse ResponseOf(IMessage message, NotedRead[] reads, int changes)
    {
        LazyResponse response = ResponseOf(message, BeginRead(), followsWrite: true);
        foreach (NotedRead read in reads)
        {
            response.Read.Require(read.Position);
        }

        response.PlanWith(() => StepsOf(response, reads, changes));
        return response;
    }

    /// <summary>
    /// Returns the steps that find the key-value pairs for the response to a write. Each yields the work it has done.
    /// </summary>
    /// <param name="changes">The number of changes in the newest revision.</param>
    private static IEnumerable<int> StepsOf(LazyResponse response, NotedRead[] reads, int changes)
    {
        var newest = new ReadPosition(response.Read.Revision, changes);
        foreach ((IMessage part, RangeRequest request, ReadPosition position) in reads)
        {
            // A read after the last change of the revision sees the whole revision. Give it the position of the whole revision,
            // because only then can the index count the keys of the range without visiting them.
            foreach (int work in response.StepsOf(part, request, position == newest ? new ReadPosition(newest.Main) : position))
            {
                yield return work;
            }
        }
    }

    /// <summary>
    /// Records that a part of the response must contain the pairs of a range, to be read after the write. Unless the request
    /// names a revision, the read sees the changes that this write has made so far, and no later ones.
    /// </summary>
    private void NoteRead(IMessage part, RangeRequest request) => _reads.Add(new NotedRead(part, request,
        request.Revision > 0 || _changes.Count == 0 ? PositionOf(request, _state.Revision)
            : new ReadPosition(NextRevision, _changes.Count)));

    private sealed record NotedRead(IMessage Part, RangeRequest Request, ReadPosition Position);
}

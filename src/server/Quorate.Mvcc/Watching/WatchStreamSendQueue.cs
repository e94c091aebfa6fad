using Quorate.Fairness;

namespace Quorate.Mvcc.Watching;

/// <summary>
/// The responses that wait for the client of a stream, and the one that is being sent. The memory budget counts them until they
/// are sent. If the budget evicts the queue, the waiting events are dropped, and their watchers read them from the store later.
/// The lock of the feed guards it.
/// </summary>
internal sealed class WatchStreamSendQueue
{
    /// <summary>
    /// The queue takes no more events once it has this many responses and they span this many revisions. Its watchers then catch
    /// up from the store, which sends many revisions in one response. The number of responses alone is no sign of lag, because a
    /// single revision can cause one for each of thousands of watchers.
    /// </summary>
    private const int MaxRevisions = 128;

    /// <summary>From this size in bytes on, the queue takes no more events.</summary>
    private const int MaxBytes = 1024 * 1024;

    /// <summary>The approximate size in bytes of a response without its events.</summary>
    private const int Overhead = 96;

    private readonly CallerWatchFeed _feed;
    private readonly BudgetedByteCounter _memory;
    private readonly Queue<Entry> _outputs = [];

    /// <summary>
    /// The events that were queued last; null once the queue was emptied. If the next response has the same list, as for another
    /// watcher of the same key, its bytes are not counted again.
    /// </summary>
    private EventList? _lastEvents;
    private TaskCompletionSource? _arrived;

    /// <summary>
    /// The response that <c>Take</c> returned last. It counts as being sent until the next <c>Take</c> or <c>Close</c>.
    /// </summary>
    private Entry _sending;
    private long _bytes;

    /// <summary>The part of <see cref="_bytes"/> that no <see cref="EventReservation"/> counts.</summary>
    private long _ownBytes;
    private bool _wasEvicted;

    public WatchStreamSendQueue(CallerWatchFeed feed)
    {
        _feed = feed;
        _memory = feed.Account.CountQueue(Evict);
    }

    public int Count => _outputs.Count;

    /// <summary>The number of waiting responses without events, such as confirmations and progress responses.</summary>
    public int AnswerCount { get; private set; }

    /// <summary>
    /// Whether the client has taken all responses, so that it is worth reading the history for it. It is false if the queue is
    /// closed, and after an eviction until the next <see cref="Take"/>.
    /// </summary>
    public bool IsDrained => _outputs.Count == 0 && !_wasEvicted && !IsClosed;

    public bool IsClosed { get; private set; }

    /// <summary>Called without a lock if the budget takes back the memory of the response that is being sent.</summary>
    public Action? SendingEvicted { get; set; }

    /// <summary>Adds events for a watcher. Returns false if there is no room for them.</summary>
    /// <param name="revision">The revision for the header of the response.</param>
    public bool TryAddEvents(Watcher watcher, long revision, EventList events)
    {
        long bytes = Overhead + (events == _lastEvents ? 0 : events.Bytes);
        bool isFull = _bytes >= MaxBytes
            || (_outputs.Count >= MaxRevisions && revision - _outputs.Peek().Output.Revision >= MaxRevisions);
        bool isLarge = events.Held.Bytes > EventReservation.SmallSize;
        EventReservation? shared = null;
        if (isFull || _wasEvicted || IsClosed || !_memory.TryGrowTo(_ownBytes + (isLarge ? Overhead : bytes))
            || (isLarge && (shared = events.Held.TryHold(_feed.Account, this)) is null))
        {
            return false;
        }

        EventReservation? list = null;
        if (events.UncountedBytes > EventReservation.SmallSize
            && (list = EventReservation.TryReserve(_feed.Account, this, events.UncountedBytes)) is null)
        {
            shared?.Leave(this);
            return false;
        }

        if (shared is not null && events.Held is { DeletedKeyBytes: > 0 } held)
        {
            _feed.Hub.Keyspace.DeletedKeys.AddQueued(shared.Reservation, held.DeletedKeyBytes, held.Garbage);
        }

        _lastEvents = events;
        watcher.WasActive = true;
        watcher.LastEvent = events[^1].Revision;
        Enqueue(new Entry(WatchOutput.Of(watcher, revision, events), watcher, bytes, shared) { List = list });
        return true;
    }

    /// <summary>
    /// Adds a response without events, such as the confirmation of a watch. It is queued even if memory is short, so the caller
    /// must limit the number of such responses.
    /// </summary>
    public void AddAnswer(WatchOutput answer)
    {
        if (!IsClosed)
        {
            _memory.TryGrowTo(_ownBytes + Overhead + answer.Appendix.Length);
            AnswerCount++;
            Enqueue(new Entry(answer, null, Overhead + answer.Appendix.Length, null));
        }
    }

    /// <summary>
    /// Adds an optional response without events, such as a periodic progress response. It is dropped if memory is short.
    /// </summary>
    public void OfferAnswer(WatchOutput answer)
    {
        if (!IsClosed && _memory.TryGrowTo(_ownBytes + Overhead + answer.Appendix.Length))
        {
            AddAnswer(answer);
        }
    }

    /// <summary>
    /// Removes the next response; returns null if there is none. It stops counting the memory of the previous response, so that
    /// one must have been sent.
    /// </summary>
    public WatchOutput? Take()
    {
        EndSending();
        _wasEvicted = false;
        if (!_outputs.TryDequeue(out Entry next))
        {
            return null;
        }

        _feed.PendingEventCount -= next.Output.Events.Count;
        AnswerCount -= next.Watcher is null ? 1 : 0;
        (_sending, _bytes) = (next, _bytes - next.Bytes);
        _memory.ShrinkTo(_ownBytes -= next.OwnBytes);
        if (_outputs.Count == 0)
        {
            Empty();
        }

        next.Watcher?.NoteSent(next.Output.Events);
        return next.Output;
    }

    /// <summary>Records that the client has received a part of the response that is being sent. It needs no lock.</summary>
    public void Touch()
    {
        _sending.Shared?.Touch();
        _sending.List?.Touch();
    }

    /// <summary>
    /// Handles the eviction of shared events by the memory budget. It drops the waiting events if the evicted ones are among
    /// them, and calls <c>SendingEvicted</c> if they are being sent. The caller must hold no lock.
    /// </summary>
    public void Lose(EventReservation memory)
    {
        bool isSending;
        lock (_feed.Lock)
        {
            isSending = _sending.Holds(memory);
            if (_outputs.Any(entry => entry.Holds(memory)))
            {
                Drop();
            }
        }

        if (isSending)
        {
            SendingEvicted?.Invoke();
        }
    }

    /// <summary>Returns a task that completes at the next response, or at the next call of <see cref="Wake"/>.</summary>
    public Task WaitAsync() => (_arrived ??= new TaskCompletionSource()).Task;

    /// <summary>
    /// Resumes the task that waits for a response. If this thread is in a turn of the fair scheduler, that task is scheduled as a
    /// turn of the same caller. If these tasks went straight to the thread pool, a caller with many streams could flood it.
    /// </summary>
    public void Wake()
    {
        if (_arrived is not { } arrived)
        {
            return;
        }

        _arrived = null;
        if (_feed.IsInTurn)
        {
            _feed.Account.StartJob().OnCompleted(arrived.SetResult);
        }
        else
        {
            ThreadPool.UnsafeQueueUserWorkItem(static arrived => arrived.SetResult(), arrived, preferLocal: false);
        }
    }

    public void Close()
    {
        (IsClosed, AnswerCount) = (true, 0);
        EndSending();
        Empty();
        _memory.Clear();
        Wake();
    }

    private void Enqueue(Entry entry)
    {
        (_bytes, _ownBytes) = (_bytes + entry.Bytes, _ownBytes + entry.OwnBytes);
        _outputs.Enqueue(entry);
        _feed.PendingEventCount += entry.Output.Events.Count;
        Wake();
    }

    private void EndSending()
    {
        _sending.Leave(this);
        _sending = default;
    }

    private void Empty()
    {
        (_bytes, _ownBytes, _lastEvents) = (0, 0, null);
        foreach (Entry entry in _outputs)
        {
            _feed.PendingEventCount -= entry.Output.Events.Count;
            entry.Leave(this);
        }

        _outputs.Clear();
        if (_outputs.Capacity > 2 * MaxRevisions)
        {
            _outputs.TrimExcess();
        }
    }

    private void Evict()
    {
        lock (_feed.Lock)
        {
            Drop();
        }
    }

    /// <summary>
    /// Drops all waiting events to free their memory, and moves each affected watcher back to its first dropped revision. It
    /// reads the events from the store later, so none is lost.
    /// </summary>
    /// <remarks>
    /// Progress responses are dropped too. One that stayed would arrive before the events that are read again, and a client that
    /// resumed at its revision would skip them. A progress response at the front of the queue follows no dropped event, so it is
    /// still true. It must stay, because the sender may have seen it and be waiting to send it together with the previous
    /// response. Responses that confirm or cancel a watch also stay, because nothing would repeat them.
    /// </remarks>
    private void Drop()
    {
        Entry[] outputs = [.. _outputs];
        (AnswerCount, _wasEvicted) = (0, true);
        Empty();
        _memory.Clear();
        foreach ((WatchOutput output, Watcher? watcher, _, _) in outputs)
        {
            if (watcher is not null && output.Events[0].Revision < watcher.Next)
            {
                _feed.MoveToCatchUp(watcher, output.Events[0].Revision);
            }
            else if (output.Created || output.Canceled || (watcher is null && ReferenceEquals(output, outputs[0].Output)))
            {
                AnswerCount++;
                Enqueue(new Entry(output, null, Overhead, null));
            }
        }

        // The reader may have emptied the queue and begun to wait since the budget chose it for eviction. Wake the reader,
        // because catching up resumes only after its next call of Take.
        Wake();
    }

    /// <param name="Watcher">The watcher that the events are for; null for a response without events.</param>
    /// <param name="Shared">
    /// The charge for the events in the memory budget; null if they are small and count as part of the queue.
    /// </param>
    private readonly record struct Entry(WatchOutput Output, Watcher? Watcher, long Bytes, EventReservation? Shared)
    {
        /// <summary>
        /// The charge for the list that selects this watcher's events from the shared ones; null if there is no such list, or
        /// only a small one.
        /// </summary>
        public EventReservation? List { get; init; }

        public long OwnBytes => Shared is null ? Bytes : Overhead;

        public bool Holds(EventReservation memory) => Shared == memory || List == memory;

        public void Leave(WatchStreamSendQueue queue)
        {
            Shared?.Leave(queue);
            List?.Leave(queue);
        }
    }
}

namespace Quorate.Server.Api.Calls;

/// <summary>
/// Counts calls of the JSON gateway that the server waits for when it stops: those that are being handled, and those whose
/// clients are receiving the response. It does not wait for clients that make no progress. Thread-safe: the fields are counters
/// that change atomically.
/// </summary>
internal sealed class ActiveGatewayCalls
{
    private int _working;
    private int _sending;
    private long _progressAt;

    /// <param name="patience">
    /// Calls that are sending their responses stop counting as work once none of them has made progress for this long.
    /// </param>
    public bool HasWork(TimeSpan patience) =>
        Volatile.Read(ref _working) > 0
        || (Volatile.Read(ref _sending) > 0
            && Environment.TickCount64 - Volatile.Read(ref _progressAt) < patience.TotalMilliseconds);

    /// <summary>Starts to count a call, until the result is disposed.</summary>
    public Call Begin() => new(this);

    internal sealed class Call : IDisposable
    {
        private readonly ActiveGatewayCalls _counter;
        private bool _isSending;
        private bool _hasEnded;

        public Call(ActiveGatewayCalls counter)
        {
            _counter = counter;
            Interlocked.Increment(ref counter._working);
        }

        /// <summary>
        /// Records that the response has begun, or that another part of it was flushed to the client. The first time, this moves
        /// the call from the count of those being handled to the count of those sending.
        /// </summary>
        public void Progress()
        {
            Volatile.Write(ref _counter._progressAt, Environment.TickCount64);
            if (!_isSending)
            {
                _isSending = true;
                Interlocked.Increment(ref _counter._sending);
                Interlocked.Decrement(ref _counter._working);
            }
        }

        public void Dispose()
        {
            if (!_hasEnded)
            {
                _hasEnded = true;
                Interlocked.Decrement(ref _isSending ? ref _counter._sending : ref _counter._working);
            }
        }
    }
}

using Google.Protobuf;

namespace Quorate.Server.Api.Locking;

/// <summary>
/// The running Lock and Campaign calls of a member, by their keys. A key is listed only while a call uses it. Thread-safe.
/// </summary>
internal sealed class ContenderTable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<ByteString, (int Calls, AbandonedKey? Abandoned)> _keys = [];
    private readonly CancellationTokenSource _stopping = new();
    private int _running;

    /// <summary>Whether any call is running, even if only to remove its key. A stopping member waits for that.</summary>
    public bool HasWork => Volatile.Read(ref _running) > 0;

    public CancellationToken Stopping => _stopping.Token;

    /// <summary>Ends all waits, now and later, so that the calls remove their keys while the member can still propose.</summary>
    public void Stop() => _stopping.Cancel();

    /// <summary>Adds a call. It must call <see cref="Leave"/>, and then <see cref="Finish"/>.</summary>
    public void Join(ByteString key)
    {
        lock (_lock)
        {
            (int calls, AbandonedKey? abandoned) = _keys.GetValueOrDefault(key);
            _keys[key] = (calls + 1, abandoned);
        }

        Interlocked.Increment(ref _running);
    }

    /// <summary>Ends a call's use of its key. The last call gets what the failed ones have left behind, if anything.</summary>
    /// <param name="failed">The call's entry, if it has one and has failed.</param>
    public AbandonedKey? Leave(ByteString key, QueueEntry? failed)
    {
        lock (_lock)
        {
            _keys.Remove(key, out (int Calls, AbandonedKey? Abandoned) use);
            AbandonedKey? abandoned = failed is null ? use.Abandoned : AbandonedKey.Merge(use.Abandoned, failed);
            if (use.Calls == 1)
            {
                return abandoned;
            }

            _keys[key] = (use.Calls - 1, abandoned);
            return null;
        }
    }

    public void Finish() => Interlocked.Decrement(ref _running);
}

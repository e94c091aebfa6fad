using Google.Protobuf;

namespace Quorate.Server.Api.Locking;

/// <summary>
/// The running Lock and Campaign calls of a member, by their keys. A key is listed only while a call uses it. Thread-safe.
/// </summary>
internal sealed class ContenderTable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<ByteString, (int Calls, AbandonedLockKey? Abandoned)> _keys = [];

    /// <summary>Counts one more call that uses this key. The call must later pass the key to <see cref="Leave"/>.</summary>
    public void Join(ByteString key)
    {
        lock (_lock)
        {
            (int calls, AbandonedLockKey? abandoned) = _keys.GetValueOrDefault(key);
            _keys[key] = (calls + 1, abandoned);
        }
    }

    /// <summary>
    /// Ends a call's use of its key. The last call to leave gets a record of what the failed ones have written, or null if they
    /// wrote nothing, so that it can clean up if it has failed too. Other calls get null, because the key is still in use.
    /// </summary>
    /// <param name="failed">
    /// The call's last write of the key; null if the call has succeeded, or is not known to have written the key.
    /// </param>
    public AbandonedLockKey? Leave(ByteString key, LockKeyWrite? failed)
    {
        lock (_lock)
        {
            _keys.Remove(key, out (int Calls, AbandonedLockKey? Abandoned) use);
            AbandonedLockKey? abandoned = failed is null ? use.Abandoned : AbandonedLockKey.Merge(use.Abandoned, failed);
            if (use.Calls == 1)
            {
                return abandoned;
            }

            _keys[key] = (use.Calls - 1, abandoned);
            return null;
        }
    }
}

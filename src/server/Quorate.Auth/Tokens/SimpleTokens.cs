using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Quorate.Auth.Tokens;

/// <summary>
/// Tokens that consist of random letters and a log index. Every member stores all of them, and deletes a token that was not used
/// on that member for its time to live (spec 03 §6.4). Unlike in etcd, a token is in use for as long as a stream has it,
/// because a client cannot change the token of an open stream.
/// </summary>
/// <remarks>
/// Logins are replicated, so a client that logs in for each call could fill the memory of all members at once. At the memory
/// limit, a new token therefore replaces an old one of the user who has the most tokens. No login is refused, and the client of
/// the old token logs in again, as after its expiry. The class is thread-safe, and resolving a fresh token takes no lock.
/// </remarks>
/// <param name="maxBytes">Returns the memory that all tokens may take; null for no limit.</param>
internal sealed class SimpleTokens(TimeProvider time, TimeSpan ttl, Func<long>? maxBytes = null) : ITokenProvider
{
    /// <summary>The memory of one token in bytes, including its entries in the tables.</summary>
    public const int TokenSize = 200;

    private const string Letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    private const int PrefixLength = 16;

    /// <summary>The most tokens that one call of <see cref="Trim"/> evicts, which takes a few milliseconds.</summary>
    private const int MaxTrimmed = 10_000;

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<string, Entry> _tokens = new();

    /// <summary>The number of open streams with each token. This member may not have applied the token's login yet.</summary>
    private readonly Dictionary<string, int> _streams = [];

    /// <summary>The tokens of each user, in the order in which they are considered for eviction.</summary>
    private readonly Dictionary<string, Queue<Entry>> _byUser = [];

    /// <summary>
    /// The queue in <c>_byUser</c> from which a login evicts a token at the memory limit. <c>RemoveWhere</c> sets it to the
    /// longest queue. In between it is only an estimate, because a login compares it with just its own user's queue.
    /// </summary>
    private Queue<Entry> _longest = [];
    private int _count;
    private long _sweptAt = time.GetTimestamp();

    /// <summary>The number of tokens, including expired ones that are not deleted yet.</summary>
    public int Count => _count;

    public string NewPrefix() => RandomNumberGenerator.GetString(Letters, PrefixLength);

    public string Assign(string user, string prefix, ulong index, ulong revision)
    {
        string token = string.Create(CultureInfo.InvariantCulture, $"{prefix}.{index}");
        Add(user, token, unused: TimeSpan.Zero);
        return token;
    }

    /// <summary>Lists valid tokens with the time since their last use, the most recently used first.</summary>
    public (string User, string Token, TimeSpan Unused)[] List(int limit)
    {
        using Lock.Scope reading = _gate.EnterScope();
        long now = time.GetTimestamp();
        TimeSpan Unused(Entry entry) => _streams.ContainsKey(entry.Token) ? default : time.GetElapsedTime(entry.LastUse, now);
        return [.. _tokens.Values.Where(entry => Unused(entry) <= ttl).OrderBy(Unused).Take(limit)
            .Select(entry => (entry.User, entry.Token, Unused(entry)))];
    }

    /// <param name="unused">How much of the token's time to live has passed.</param>
    public void Add(string user, string token, TimeSpan unused)
    {
        long lastUse = time.GetTimestamp() - (long)(unused.TotalSeconds * time.TimestampFrequency);
        using Lock.Scope changing = _gate.EnterScope();
        Sweep();
        Queue<Entry> own = CollectionsMarshal.GetValueRefOrAddDefault(_byUser, user, out _) ??= [];
        if (own.Count >= _longest.Count)
        {
            _longest = own;
        }

        if ((long)_count * TokenSize >= maxBytes?.Invoke())
        {
            Evict(_longest);
        }

        // All tokens of a user share one copy of the name.
        own.Enqueue(_tokens[token] = new Entry(token, own.TryPeek(out Entry? other) ? other.User : user, lastUse));
        _count++;
    }

    public (string User, ulong Revision)? Resolve(string token, ulong currentRevision)
    {
        if (!_tokens.TryGetValue(token, out Entry? entry))
        {
            return null;
        }

        long now = time.GetTimestamp();
        if (HasExpired(entry, now))
        {
            _tokens.TryRemove(token, out _);
            return null;
        }

        (entry.LastUse, entry.Uses) = (now, Math.Min(entry.Uses + 1, Entry.Reused));
        return (entry.User, currentRevision);
    }

    /// <summary>Records that a stream with this token has begun (1) or ended (-1).</summary>
    public void CountStream(string token, int change)
    {
        using Lock.Scope changing = _gate.EnterScope();

        // Resolve it first. That deletes a token that has already expired, and restarts the time of any other.
        Resolve(token, currentRevision: 0);
        if ((CollectionsMarshal.GetValueRefOrAddDefault(_streams, token, out _) += change) == 0)
        {
            _streams.Remove(token);
        }
    }

    public ulong IndexOf(string token)
    {
        int dot = token.IndexOf('.', StringComparison.Ordinal);
        return dot == PrefixLength && ulong.TryParse(token.AsSpan(dot + 1), NumberStyles.None, CultureInfo.InvariantCulture,
            out ulong index)
            ? index
            : 0;
    }

    /// <summary>
    /// Evicts up to <c>MaxTrimmed</c> tokens if the tokens exceed their memory limit, which can be lowered at any time. Each is
    /// taken from the user who then has the most tokens.
    /// </summary>
    public void Trim()
    {
        // Tolerate one token above the limit, because Assign checks the limit before it adds one.
        if (_count - 1 - (maxBytes?.Invoke() / TokenSize) is not (> 0 and long excess))
        {
            return;
        }

        using Lock.Scope changing = _gate.EnterScope();
        var users = new PriorityQueue<Queue<Entry>, int>(_byUser.Values.Select(queue => (queue, -queue.Count)));
        for (long left = Math.Min(excess, MaxTrimmed); left > 0 && users.TryDequeue(out Queue<Entry>? most, out _); left--)
        {
            Evict(most);
            users.Enqueue(most, -most.Count);
        }
    }

    public void Forget(string user) => RemoveWhere(entry => entry.User == user);

    public void ForgetAll() => RemoveWhere(_ => true);

    /// <summary>
    /// Evicts one token from a user's queue by the second-chance rule. A token whose <c>Uses</c> show that it is still in use
    /// moves to the end of the queue instead, and is spared again only if it is used once more before its next turn.
    /// </summary>
    private void Evict(Queue<Entry> queue)
    {
        for (int chances = queue.Count; queue.TryDequeue(out Entry? oldest); chances--)
        {
            if (chances == 0 || (oldest.Uses < Entry.Reused && !_streams.ContainsKey(oldest.Token)))
            {
                Remove(oldest);
                return;
            }

            oldest.Uses = Entry.Reused - 1;
            queue.Enqueue(oldest);
        }
    }

    /// <summary>
    /// Deletes expired tokens. <c>Resolve</c> refuses them anyway, so this only frees memory, and running it four times per time
    /// to live is enough.
    /// </summary>
    private void Sweep()
    {
        long now = time.GetTimestamp();
        if (time.GetElapsedTime(_sweptAt, now) >= ttl / 4)
        {
            _sweptAt = now;
            RemoveWhere(entry => HasExpired(entry, now));
        }
    }

    private bool HasExpired(Entry entry, long now)
    {
        if (time.GetElapsedTime(entry.LastUse, now) <= ttl)
        {
            return false;
        }

        // Look at the time again, because the last stream may just have ended.
        using Lock.Scope reading = _gate.EnterScope();
        return !_streams.ContainsKey(entry.Token) && time.GetElapsedTime(entry.LastUse, now) > ttl;
    }

    private void RemoveWhere(Predicate<Entry> isGone)
    {
        using Lock.Scope changing = _gate.EnterScope();
        _longest = [];
        foreach ((string user, Queue<Entry> queue) in _byUser)
        {
            for (int left = queue.Count; left > 0; left--)
            {
                Entry entry = queue.Dequeue();
                if (isGone(entry))
                {
                    Remove(entry);
                }
                else
                {
                    queue.Enqueue(entry);
                }
            }

            if (queue.Count > _longest.Count)
            {
                _longest = queue;
            }

            if (queue.Count == 0)
            {
                _byUser.Remove(user);
            }
        }
    }

    private void Remove(Entry entry)
    {
        _tokens.TryRemove(entry.Token, out _);
        _count--;
    }

    private sealed class Entry(string token, string user, long lastUse)
    {
        /// <summary>
        /// The number of uses from which a token counts as still in use. One use is not enough, because a client that logs in for
        /// each call uses each of its tokens once.
        /// </summary>
        public const int Reused = 2;

        public string Token => token;

        public string User => user;

        public long LastUse { get; set; } = lastUse;

        public int Uses { get; set; }
    }
}

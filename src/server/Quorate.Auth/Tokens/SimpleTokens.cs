using System.Collections.Concurrent;
using System.Globalization;
using System.Security.Cryptography;

namespace Quorate.Auth.Tokens;

/// <summary>
/// Tokens of random letters and a log index. Every member stores all of them, and deletes a token that was not used for some time
/// (spec 03 §6.4).
/// </summary>
internal sealed class SimpleTokens(TimeProvider time, TimeSpan ttl) : ITokens
{
    private const string Letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    private const int PrefixLength = 16;

    private readonly ConcurrentDictionary<string, Entry> _tokens = new();
    private long _sweptAt = time.GetTimestamp();

    /// <summary>Includes expired tokens that are not deleted yet.</summary>
    public int Count => _tokens.Count;

    public string NewPrefix() => RandomNumberGenerator.GetString(Letters, PrefixLength);

    public string Assign(string user, string prefix, ulong index, ulong revision)
    {
        string token = string.Create(CultureInfo.InvariantCulture, $"{prefix}.{index}");
        _tokens[token] = new Entry(user, time.GetTimestamp());
        Sweep();
        return token;
    }

    public (string User, ulong Revision)? Resolve(string token, ulong currentRevision)
    {
        if (!_tokens.TryGetValue(token, out Entry? entry))
        {
            return null;
        }

        long now = time.GetTimestamp();
        if (time.GetElapsedTime(entry.LastUse, now) > ttl)
        {
            _tokens.TryRemove(token, out _);
            return null;
        }

        entry.LastUse = now;
        return (entry.User, currentRevision);
    }

    public ulong IndexOf(string token)
    {
        int dot = token.IndexOf('.', StringComparison.Ordinal);
        return dot == PrefixLength && ulong.TryParse(token.AsSpan(dot + 1), NumberStyles.None, CultureInfo.InvariantCulture,
            out ulong index)
            ? index
            : 0;
    }

    public void Forget(string user)
    {
        foreach ((string token, Entry entry) in _tokens)
        {
            if (entry.User == user)
            {
                _tokens.TryRemove(token, out _);
            }
        }
    }

    public void ForgetAll() => _tokens.Clear();

    /// <summary>Only frees memory, so a few times per lifetime is enough.</summary>
    private void Sweep()
    {
        long now = time.GetTimestamp();
        if (time.GetElapsedTime(_sweptAt, now) < ttl / 4)
        {
            return;
        }

        _sweptAt = now;
        foreach ((string token, Entry entry) in _tokens)
        {
            if (time.GetElapsedTime(entry.LastUse, now) > ttl)
            {
                _tokens.TryRemove(token, out _);
            }
        }
    }

    private sealed class Entry(string user, long lastUse)
    {
        public string User => user;

        public long LastUse { get; set; } = lastUse;
    }
}

using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Quorate.Auth;

/// <summary>
/// Verifies the passwords of logins, and remembers a success for a while, so that many clients with the same password cause only
/// one slow hash computation. A failure is never remembered or shared. SECURITY.md describes the trade-off. It is thread-safe.
/// </summary>
/// <param name="matches">The slow comparison of a password with a hash.</param>
internal sealed class PasswordVerifier(TimeProvider time, Func<string, string, bool> matches)
{
    /// <summary>
    /// The maximum number of different passwords that may be compared quickly, without bcrypt, with a user's remembered password.
    /// It also limits the number of different logins that may be pending in <c>_lines</c>. A caller who gets no quick response
    /// knows that its guess was wrong, so without a limit it could cancel the login at that point, and guess at the speed of the
    /// network. Beyond the limit, logins have to queue for hashing.
    /// </summary>
    public const int MaxUnhashed = 1024;

    /// <summary>
    /// How long a correct password is remembered. The time counts from the hash computation that verified it, and later logins
    /// with that password do not extend it.
    /// </summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(5);

    private readonly Lock _lock = new();
    private readonly Lazy<byte[]> _key = new(() => RandomNumberGenerator.GetBytes(32));
    private readonly Dictionary<string, Success> _successes = [];
    private readonly Dictionary<UInt128, Line> _lines = [];

    public async Task<bool> VerifyAsync(string user, string password, string hash, CancellationToken cancellation)
    {
        UInt128 digest = DigestOf(user, password, hash);
        Line? line = null;
        lock (_lock)
        {
            Success? success = _successes.GetValueOrDefault(user);
            if (success is not { Unhashed.Count: >= MaxUnhashed })
            {
                if (success?.Digest == digest)
                {
                    return true;
                }

                success?.Unhashed.Add(digest);
                line = Join(digest);
            }
        }

        if (line is null)
        {
            return await PasswordWork.RunAsync(Verify, cancellation).ConfigureAwait(false);
        }

        bool hasTurn = false;
        try
        {
            await line.Turn.WaitAsync(cancellation).ConfigureAwait(false);
            hasTurn = true;
            return line.IsCorrect = line.IsCorrect || await PasswordWork.RunAsync(Verify, cancellation).ConfigureAwait(false);
        }
        finally
        {
            Leave(digest, line, hasTurn);
        }

        bool Verify() => IsRemembered(user, digest) || Record(user, digest, matches(password, hash));
    }

    /// <summary>
    /// Returns a keyed digest that identifies a login attempt. Logins with the same digest run one at a time. The digest includes
    /// the user's name, because all unknown users have the same dummy hash. Without the name their logins would wait for each
    /// other, and that delay would reveal that the users do not exist.
    /// </summary>
    private UInt128 DigestOf(string user, string password, string hash)
    {
        using var hmac = IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, _key.Value);
        foreach (string part in (ReadOnlySpan<string>)[user, password, hash])
        {
            hmac.AppendData(BitConverter.GetBytes(part.Length));
            hmac.AppendData(MemoryMarshal.AsBytes(part.AsSpan()));
        }

        return BinaryPrimitives.ReadUInt128LittleEndian(hmac.GetHashAndReset());
    }

    private Line? Join(UInt128 digest)
    {
        if (_lines.Count >= MaxUnhashed)
        {
            return null;
        }

        Line line = CollectionsMarshal.GetValueRefOrAddDefault(_lines, digest, out _) ??= new Line();
        line.Logins++;
        return line;
    }

    private void Leave(UInt128 digest, Line line, bool hasTurn)
    {
        lock (_lock)
        {
            if (--line.Logins == 0)
            {
                _lines.Remove(digest);
            }
        }

        if (hasTurn)
        {
            line.Turn.Release();
        }
    }

    private bool IsRemembered(string user, UInt128 digest)
    {
        lock (_lock)
        {
            return _successes.GetValueOrDefault(user)?.Digest == digest;
        }
    }

    private bool Record(string user, UInt128 digest, bool isCorrect)
    {
        lock (_lock)
        {
            Success? before = _successes.GetValueOrDefault(user);
            before?.Unhashed.Remove(digest);
            if (isCorrect)
            {
                ITimer expiry = time.CreateTimer(_ => Forget(user), null, Lifetime, Timeout.InfiniteTimeSpan);
                _successes[user] = new Success(digest, expiry, []);
                before?.Expiry.Dispose();
            }

            return isCorrect;
        }
    }

    private void Forget(string user)
    {
        lock (_lock)
        {
            _successes.Remove(user, out Success? success);
            success?.Expiry.Dispose();
        }
    }

    /// <param name="Unhashed">
    /// The digests of other passwords that were tried for this user and did not match the remembered one, but have not been
    /// checked with bcrypt, because their logins still wait or were cancelled.
    /// </param>
    private sealed record Success(UInt128 Digest, ITimer Expiry, HashSet<UInt128> Unhashed);

    /// <summary>
    /// The pending logins with the same user and password. They run one at a time, so one success serves them all. Many clients
    /// with the same outdated password also take only one place in the queue for hashing.
    /// </summary>
    private sealed class Line
    {
        public SemaphoreSlim Turn { get; } = new(1, 1);

        public int Logins { get; set; }

        public bool IsCorrect { get; set; }
    }
}

using Grpc.Core;
using Quorate.Protocol;

namespace Quorate.Storage.Files;

/// <summary>
/// Lets writes wait for free space instead of failing, so that a full disk delays the member but does not stop it. It is
/// thread-safe.
/// </summary>
internal sealed class DiskFullRetry
{
    /// <summary>The time between two attempts of a write.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// A wait is reported only after this many pauses. Shorter waits are common while the member's other threads are freeing
    /// space.
    /// </summary>
    private const int QuietPauses = 10;

    private readonly Lock _lock = new();
    private volatile CancellationTokenSource _began = new();
    private volatile string? _reason;
    private int _writers;

    /// <summary>
    /// The function that sleeps for one <see cref="Interval"/> between two attempts of a write. It returns false if the write
    /// must fail instead of waiting. The default never waits.
    /// </summary>
    public Func<bool> Pause { get; set; } = () => false;

    /// <summary>
    /// The message that says that writes are waiting for disk space, with the system's error. It is null until a write has waited
    /// for a second, and again once no such write waits.
    /// </summary>
    public string? Reason => _reason;

    /// <summary>
    /// A token that is cancelled when <see cref="Reason"/> is set. After the wait has ended, the property returns a new token.
    /// </summary>
    public CancellationToken Began => _began.Token;

    /// <summary>
    /// The error for a watch or other long-lived reading call that is ended because writes are waiting for disk space (see
    /// <see cref="Began"/>). Its code, Unavailable, lets clients resume the call on another member.
    /// </summary>
    public static EtcdException StreamError => new(StatusCode.Unavailable, $"etcdserver: {EtcdErrors.SpaceWaitText}");

    /// <summary>
    /// Retries a write that has found the disk full, with a pause before each attempt. Returns true once it succeeds, and false
    /// if <see cref="Pause"/> refuses to wait any longer.
    /// </summary>
    /// <param name="attempt">Returns false if the disk is still full.</param>
    public bool Retry(IOException error, Func<bool> attempt)
    {
        long pauses = 0;
        try
        {
            while (Pause())
            {
                if (attempt())
                {
                    return true;
                }

                if (++pauses == QuietPauses)
                {
                    Begin(error);
                }
            }

            return false;
        }
        finally
        {
            if (pauses >= QuietPauses)
            {
                End();
            }
        }
    }

    private void Begin(IOException error)
    {
        lock (_lock)
        {
            _writers++;
            _reason = $"{EtcdErrors.SpaceWaitText} ({error.Message})";
            _ = _began.CancelAsync();
        }
    }

    private void End()
    {
        lock (_lock)
        {
            if (--_writers == 0)
            {
                (_began, _reason) = (new CancellationTokenSource(), null);
            }
        }
    }
}

using Quorate.Diagnostics.Metrics;

namespace Quorate.Http.Listening;

/// <summary>
/// Limits the number of concurrent client connections. Further ones wait in the operating system's queue. So the process always
/// has file descriptors left for its own files and for the other members.
/// </summary>
internal sealed class ConnectionLimit(int most)
{
    /// <summary>The number of file descriptors that are not available to clients; the same as in etcd.</summary>
    public const int Reserved = 150;

    private readonly SemaphoreSlim _free = new(most, most);

    /// <summary>Creates a limit from the process's soft limit of file descriptors.</summary>
    public static ConnectionLimit OfProcess() => new((int)Math.Clamp(ProcessMetrics.FileLimit() - Reserved, 1, int.MaxValue));

    /// <summary>Waits until another connection is allowed.</summary>
    public Task EnterAsync(CancellationToken cancellation) => _free.WaitAsync(cancellation);

    /// <summary>Records that a connection has ended.</summary>
    public void Leave() => _free.Release();
}

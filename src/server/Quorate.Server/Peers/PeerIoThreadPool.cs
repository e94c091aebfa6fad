using Quorate.Fairness;

namespace Quorate.Server.Peers;

/// <summary>
/// Runs work that blocks on the socket of a peer. It gets a thread of its own, so that it never waits behind clients in the
/// thread pool. Idle threads are kept, so a stream that reconnects can reuse one even while the system refuses to create threads.
/// </summary>
internal static class PeerIoThreadPool
{
    /// <summary>The number of idle threads to keep: enough for the four streams with each peer in a cluster of seven.</summary>
    private const int Kept = 24;

    private static readonly DedicatedThreadPool s_threads = new("peer", most: int.MaxValue, Kept);

    public static Task RunAsync(string name, Action work) => RunAsync(name, () =>
    {
        work();
        return true;
    });

    /// <exception cref="IOException">No thread is free, and the system refuses another.</exception>
    public static Task<T> RunAsync<T>(string name, Func<T> work) => s_threads.RunAsync(
        () =>
        {
            Thread.CurrentThread.Name = name;
            return work();
        },
        mayWait: false);
}

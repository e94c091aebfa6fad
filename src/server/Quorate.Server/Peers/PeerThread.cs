using Quorate.Fairness;

namespace Quorate.Server.Peers;

/// <summary>
/// Runs work that blocks on the socket of a peer on a thread of its own, where it never waits behind clients. A stream that
/// reconnects finds the thread of the one before it, even while the system refuses new ones.
/// </summary>
internal static class PeerThread
{
    /// <summary>Four streams for each peer in a cluster of seven.</summary>
    private const int Kept = 24;

    private static readonly ThreadGroup s_threads = new("peer", most: int.MaxValue, Kept);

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

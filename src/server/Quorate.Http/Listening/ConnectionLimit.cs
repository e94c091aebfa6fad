using Microsoft.AspNetCore.Connections;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Metrics;
using Quorate.Fairness;

namespace Quorate.Http.Listening;

/// <summary>
/// Limits the number of open connections of one kind: client, peer or metrics. Further ones wait in the operating system's queue.
/// So the process keeps memory and file descriptors for its own work, for its peers and for probes. It is thread-safe.
/// </summary>
/// <param name="most">The maximum number of connections, however many would fit into memory.</param>
internal sealed class ConnectionLimit(string kind, ConnectionCapacity memory, long most, EtcdLog log)
{
    /// <summary>The number of file descriptors that are not available to clients; the same as in etcd.</summary>
    public const int Reserved = 150;

    /// <summary>
    /// Each port may have this many connections even if the clients of other ports fill the memory. An operator can thus reach a
    /// full member through a port of their own, and delete the data that leaves no room for connections.
    /// </summary>
    public const int LeastPerPort = 16;

    /// <summary>The time between attempts to accept a connection during a shortage.</summary>
    public static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(10);

    /// <summary>While the heap is short, accepting pauses after this many connections, for up to a second each time.</summary>
    private const int AcceptsInARow = 16;

    private const long WarningMilliseconds = 60_000;
    private const long CollectionMilliseconds = 5000;

    /// <summary>
    /// While the heap is short, accepting pauses for up to this many milliseconds after every <see cref="AcceptsInARow"/>
    /// connections.
    /// </summary>
    private const long SlowMilliseconds = 1000;

    private long _open;
    private long _accepts;
    private long _openAtPause;
    private long _nextWarning;
    private long _nextCollection;

    public long Open => Volatile.Read(ref _open);

    /// <summary>
    /// The current limit. If several ports share it, each port after the first may exceed it by <see cref="LeastPerPort"/>
    /// connections.
    /// </summary>
    public long Most => Math.Min(most, memory.Capacity);

    /// <summary>Whether memory would not suffice for twice the open connections.</summary>
    public bool IsCrowded => 2 * Open > memory.Capacity;

    public ConnectionCapacity Memory => memory;

    /// <summary>
    /// Closes connections when the member's data needs their memory; null if these connections are never closed for that reason.
    /// </summary>
    public ConnectionShedder? Shedder { get; set; }

    public static ConnectionLimit ForClients(EtcdLog log)
    {
        double files = ProcessMetrics.FileLimit();
        long most = files < 0 ? long.MaxValue : (long)Math.Max(files - Reserved, 1);
        return new("client", new ConnectionCapacity(new HeapPlan()), most, log);
    }

    /// <summary>
    /// Creates a separate limit for a peer or metrics listener, which must still accept connections while clients are at their
    /// limit.
    /// </summary>
    public static ConnectionLimit ForOthers(string kind, bool hasTls, EtcdLog log) =>
        new(kind, new ConnectionCapacity(new HeapPlan()) { HasTls = hasTls }, long.MaxValue, log);

    /// <summary>Waits until another connection is allowed.</summary>
    /// <param name="openAtPort">Returns the number of the port's connections; null if none are guaranteed to it.</param>
    public async Task WaitForRoomAsync(Func<int>? openAtPort, CancellationToken cancellation)
    {
        await PaceAsync(cancellation).ConfigureAwait(false);

        // A port's first connections are limited only by the open files ("most"), and later ones by memory too ("Most").
        while (Open >= (openAtPort?.Invoke() < LeastPerPort ? most : Most))
        {
            Warn("the connection limit is reached; new connections wait");
            await Task.Delay(Pause, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Records that a connection was accepted.</summary>
    public void Enter() => Interlocked.Increment(ref _open);

    /// <summary>Records that a connection has ended.</summary>
    public void Leave() => Interlocked.Decrement(ref _open);

    /// <summary>Attaches this limit and its shedder to a connection.</summary>
    /// <param name="closed">Runs when the connection has ended, and must call <see cref="Leave"/>.</param>
    public void Track(ConnectionContext connection, Action closed)
    {
        connection.Features.Set(this);
        Shedder?.Track(connection, memory.HeapOfOne);
        connection.ConnectionClosed.UnsafeRegister(static action => ((Action)action!)(), closed);
    }

    /// <summary>Counts a stream of this many bytes in <see cref="Memory"/>. Returns false if it must be refused.</summary>
    public bool TryAddStream(long bytes)
    {
        bool fits = memory.TryAddStream(bytes, Open);
        if (!fits)
        {
            Warn("connections and streams fill their memory; new streams are refused");
        }

        return fits;
    }

    /// <summary>Returns whether a connection that has just grown must close itself, and logs that.</summary>
    public bool CheckOverrun()
    {
        bool isOverrun = memory.IsOverrun;
        if (isOverrun)
        {
            Warn("the buffers of connections fill their memory; those that grow are closed");
        }

        return isOverrun;
    }

    /// <summary>
    /// Slows down accepting while the heap is short. That can happen below the connection limit, because the heap plan does not
    /// count a proxy's caches, a hosting program, or the first calls of each connection. Accepting never stops altogether,
    /// because the heap may only be full of garbage.
    /// </summary>
    private async Task PaceAsync(CancellationToken cancellation)
    {
        if (++_accepts % AcceptsInARow != 0)
        {
            return;
        }

        // Yield, so that the connections just accepted allocate their memory before the heap is checked.
        await Task.Yield();

        // Pause only if the number of open connections has grown since the last check. Connections that close again at once, such
        // as probes, take no lasting memory.
        long end = Environment.TickCount64 + SlowMilliseconds;
        while (Open > Math.Max(ConnectionCapacity.Least, _openAtPause) && ProcessMemory.IsShort)
        {
            if (Environment.TickCount64 >= end)
            {
                Warn("memory is short; new connections are accepted slowly");
                break;
            }

            if (Environment.TickCount64 >= _nextCollection)
            {
                _nextCollection = Environment.TickCount64 + CollectionMilliseconds;
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
            }

            await Task.Delay(Pause, cancellation).ConfigureAwait(false);
        }

        _openAtPause = Open;
    }

    private void Warn(string message)
    {
        if (Environment.TickCount64 >= _nextWarning)
        {
            _nextWarning = Environment.TickCount64 + WarningMilliseconds;
            log.Warn(message, ("listener", kind), ("limit", Most),
                ("remedy", "look for a client that leaks connections, or raise the limits of memory and open files"));
        }
    }
}

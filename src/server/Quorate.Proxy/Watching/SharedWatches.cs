using Google.Protobuf;
using Quorate.Client.Watching;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Metrics;

namespace Quorate.Proxy.Watching;

/// <summary>The shared watches, by the client's auth token and by request. It is thread-safe.</summary>
internal sealed class SharedWatches(ProxyMetrics metrics)
{
    private readonly Lock _lock = new();
    private readonly ProgressGroup _progress = new(TimeProvider.System);
    private readonly Dictionary<(string Caller, ByteString Request), SharedWatch> _watches = [];

    public WatchMemoryCharges Charges { get; } = new();

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public ProgressSupport Progress => field ??= new ProgressSupport(Time);

    public CatchUpSlots Slots { get; init; } = new(CatchUpSlots.CountFor(MemoryBudget.DefaultLimit), TimeProvider.System);

    /// <summary>
    /// Returns the key under which watchers can share a watch: the client's auth token, and the parts of the request that must be
    /// equal.
    /// </summary>
    public static (string, ByteString) KeyOf(string caller, WatchCreateRequest request) =>
        (caller, Comparable(request).ToByteString());

    /// <summary>
    /// Adds a watcher that is up to date to the shared watch of its range, which is created if necessary. Returns that shared
    /// watch, or null if it has just ended or has already delivered events that the watcher lacks.
    /// </summary>
    public SharedWatch? TryJoin(Watcher watcher, ClientWatchStream stream, WatchCreateRequest wanted)
    {
        (string, ByteString) key = KeyOf(stream.Caller, wanted);
        lock (_lock)
        {
            if (!_watches.TryGetValue(key, out SharedWatch? watch))
            {
                WatchCreateRequest request = Comparable(wanted);
                request.StartRevision = watcher.Next;
                _watches[key] = watch = new SharedWatch(stream, request, metrics, Time, _progress, ended => Remove(key, ended));
            }

            return watch.TryAdd(watcher) ? watch : null;
        }
    }

    /// <summary>
    /// Returns a copy of the request with fixed values in the fields in which watchers that share a watch may differ. It always
    /// asks for progress notifications, because some of those watchers may want them.
    /// </summary>
    public static WatchCreateRequest Comparable(WatchCreateRequest request)
    {
        WatchCreateRequest comparable = request.Clone();
        comparable.StartRevision = 0;
        comparable.WatchId = 0;
        comparable.Fragment = false;
        comparable.ProgressNotify = true;
        return comparable;
    }

    private void Remove((string, ByteString) key, SharedWatch ended)
    {
        lock (_lock)
        {
            if (_watches.GetValueOrDefault(key) == ended)
            {
                _watches.Remove(key);
            }
        }
    }
}

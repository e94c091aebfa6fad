using System.Collections.Concurrent;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Mvcc.Watching;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;

namespace Quorate.Server.Recording;

/// <summary>
/// Counts a member's load by caller, prefix and key, in slices of five seconds. For prefixes and keys, each operation of a
/// transaction counts as a call. It is thread-safe.
/// </summary>
internal sealed class LoadMeter(TimeProvider time)
{
    /// <summary>
    /// The maximum number of rows in all past slices together. With many callers and prefixes, this limit is reached first, and
    /// less than an hour is kept.
    /// </summary>
    public const int MaxRows = 32 * 1024;

    public static readonly TimeSpan MaxWindow = TimeSpan.FromHours(1);

    private const int SliceSeconds = 5;

    private readonly Lock _lock = new();
    private readonly long _started = time.GetTimestamp();
    private readonly long _sliceLength = SliceSeconds * time.TimestampFrequency;
    private readonly Queue<Slice> _past = new();
    private readonly ConcurrentDictionary<WatchStream, Func<Caller>> _streams = new();
    private Trees _current = new();

    /// <summary>
    /// The number of the current slice, and that of the oldest slice that has not been discarded. Slice 0 began when the meter
    /// was created.
    /// </summary>
    private (long Current, long First) _numbers;
    private int _rows;

    /// <summary>The calls and bytes by user since the start, which no slice limits.</summary>
    public UserLoadCounters Users { get; } = new();

    /// <summary>The open watch streams.</summary>
    public IEnumerable<(WatchStream Stream, Caller Caller)> Streams => _streams.Select(each => (each.Key, each.Value()));

    public void Add(FinishedCall call, TimeSpan duration)
    {
        var load = new LoadSum(Calls: 1, call.IsWrite ? 1 : 0, call.Outcome == default ? 0 : 1, call.RequestBytes,
            call.ResponseBytes, duration.Ticks, Conflicts: call.IsConflict ? 1 : 0);
        Users.Add(call.Caller.User, load);
        lock (_lock)
        {
            Advance(call.Ended != 0 && time == TimeProvider.System ? call.Ended : time.GetTimestamp());
            _current.AddCaller(call.Caller, call.Method, call.Keys is [var first, ..] ? first.Scope : [], load);
            if (call.Keys.Length == 1)
            {
                _current.AddAccess(call.Keys[0], load);
                return;
            }

            foreach (ref readonly RecordedKeyAccess access in call.Keys.AsSpan())
            {
                _current.AddAccess(access, new LoadSum(Calls: 1, access.Action == Action.Read ? load.Conflicts : 1, load.Errors,
                    access.RequestBytes, access.ResponseBytes, load.Ticks / call.Keys.Length, Conflicts: load.Conflicts));
            }
        }
    }

    /// <summary>Counts load on the keys that begin with <paramref name="scope"/>.</summary>
    public void Add(Caller caller, string method, ReadOnlySpan<byte> scope, in LoadSum load)
    {
        Users.Add(caller.User, load);
        lock (_lock)
        {
            Advance();
            _current.AddCaller(caller, method, scope, load);
            _current.AddPrefix(scope, load);
        }
    }

    /// <summary>
    /// Counts load that concerns no particular key, so it is added only to the figures of its caller and method.
    /// </summary>
    public void Add(Caller caller, string method, in LoadSum load)
    {
        Users.Add(caller.User, load);
        lock (_lock)
        {
            Advance();
            _current.AddCaller(caller, method, [], load);
        }
    }

    /// <summary>Registers a watch stream, so that reports include its watchers until <c>Forget</c> is called.</summary>
    public void Track(WatchStream stream, Func<Caller> caller) => _streams[stream] = caller;

    public void Forget(WatchStream stream) => _streams.TryRemove(stream, out _);

    /// <summary>
    /// Returns the load of the five-second slices that overlap the last <paramref name="window"/> and are still kept, together
    /// with the watchers that are open now.
    /// </summary>
    public LoadReport Report(TimeSpan window)
    {
        var watchers = new Trees();
        foreach ((WatchStream stream, Func<Caller> caller) in _streams)
        {
            foreach ((_, KeyRange range) in stream.Ranges())
            {
                watchers.AddCaller(caller(), "Watch", RecordedKeyAccess.ScopeOf(range.Start, range.End),
                    new LoadSum(Watchers: 1));
                watchers.AddPrefix(RecordedKeyAccess.ScopeOf(range.Start, range.End), new LoadSum(Watchers: 1));
            }
        }

        List<Slice> slices = [watchers.ToSlice(0)];
        long first;
        lock (_lock)
        {
            Advance();
            first = Math.Max(_numbers.First, (long)(time.GetElapsedTime(_started) - window).TotalSeconds / SliceSeconds);
            slices.AddRange(_past.Where(slice => slice.Number >= first).Append(_current.ToSlice(_numbers.Current)));
        }

        return new LoadReport(time.GetElapsedTime(_started + (first * _sliceLength)), slices.SelectMany(slice => slice.Callers),
            slices.SelectMany(slice => slice.Prefixes), slices.SelectMany(slice => slice.Keys));
    }

    private void Advance() => Advance(time.GetTimestamp());

    private void Advance(long now)
    {
        long elapsed = now - _started;
        if (elapsed < (_numbers.Current + 1) * _sliceLength)
        {
            return;
        }

        Slice ended = _current.ToSlice(_numbers.Current);
        _past.Enqueue(ended);
        (_current, _numbers.Current, _rows) = (new Trees(), elapsed / _sliceLength, _rows + ended.Rows);
        while (_rows > MaxRows || _past.Count > MaxWindow.TotalSeconds / SliceSeconds)
        {
            Slice oldest = _past.Dequeue();
            (_numbers.First, _rows) = (oldest.Number + 1, _rows - oldest.Rows);
        }
    }

    private sealed record Slice(long Number, LoadRow[] Callers, LoadRow[] Prefixes, LoadRow[] Keys)
    {
        public int Rows => Callers.Length + Prefixes.Length + Keys.Length;
    }

    private sealed class Trees
    {
        private readonly LoadTree _callers = new(LoadTreePaths.ParentOfCaller);
        private readonly LoadTree _prefixes = new(LoadTreePaths.ParentOfFolder);
        private readonly HotKeys _keys = new();
        private readonly byte[] _space = new byte[LoadTreePaths.MaxCallerPath];

        /// <summary>
        /// The caller and method whose path is currently at the start of <c>_space</c>, and the length of that path in bytes. The
        /// path can usually be reused, because the calls of one connection tend to finish one after another.
        /// </summary>
        private (Caller? Caller, string? Method, int Length) _head;

        public void AddCaller(Caller caller, string method, ReadOnlySpan<byte> scope, in LoadSum load)
        {
            if (caller != _head.Caller || method != _head.Method)
            {
                _head = (caller, method, LoadTreePaths.BeginCaller(_space, caller, method));
            }

            ReadOnlySpan<byte> folder = LoadTreePaths.FolderOf(scope, levels: 2);
            folder.CopyTo(_space.AsSpan(_head.Length));
            _callers.Add(_space.AsSpan(0, _head.Length + folder.Length), load);
        }

        public void AddPrefix(ReadOnlySpan<byte> scope, in LoadSum load) => _prefixes.Add(LoadTreePaths.FolderOf(scope), load);

        public void AddAccess(in RecordedKeyAccess access, in LoadSum load)
        {
            ReadOnlySpan<byte> scope = access.Scope;
            AddPrefix(scope, load);
            if (access.End.IsEmpty && !scope.IsEmpty)
            {
                _keys.Add(scope, load);
            }
        }

        public Slice ToSlice(long number) => new(number, _callers.ToRows(), _prefixes.ToRows(), _keys.ToRows());
    }
}

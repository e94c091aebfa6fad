using System.Buffers;
using System.Text.Json;
using Quorate.Auth;
using Quorate.Auth.Errors;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Replication;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Browser;

/// <summary>
/// Keeps the member's load for the last hour, and the times of its revisions for the last day. The console can thus draw plots
/// and show times without a monitoring system. Nothing is stored on disk.
/// </summary>
internal sealed class LoadAndRevisionHistory
{
    private const string TaskName = "load-samples";

    /// <summary>The number of load samples that are kept: one every ten seconds, spanning an hour.</summary>
    private const int MaxSamples = 361;

    /// <summary>
    /// The number of revision times that are kept. At most one is recorded every five seconds, so a full queue spans about a day
    /// or more.
    /// </summary>
    private const int MaxTimes = 17_280;

    private static readonly TimeSpan s_step = TimeSpan.FromSeconds(5);

    private readonly Member _member;
    private readonly Lock _lock = new();
    private readonly Queue<LoadSample> _samples = new();
    private readonly Queue<(long Seconds, long Revision)> _times = new();
    private readonly ITimer _timer;
    private long _lastRevision;
    private int _steps;

    public LoadAndRevisionHistory(Member member)
    {
        _member = member;
        _timer = member.Options.Time.CreateTimer(static state => ((LoadAndRevisionHistory)state!).Tick(), this, TimeSpan.Zero,
            s_step);
        member.Options.Supervisor.Observe(TaskName, member.Stopped.ContinueWith(_ => _timer.Dispose(), TaskScheduler.Default));
    }

    /// <summary>
    /// Records the time of the current revision. A member that is still starting records none, because it would date all that it
    /// has missed to the moment of catching up.
    /// </summary>
    public void MarkRevision()
    {
        lock (_lock)
        {
            if (_member.IsReady && _member.Keyspace.Revision is var revision && revision != _lastRevision)
            {
                _lastRevision = revision;
                _times.Enqueue((_member.Options.Time.GetUtcNow().ToUnixTimeSeconds(), revision));
                Trim(_times, MaxTimes);
            }
        }
    }

    /// <summary>
    /// Returns JSON with pairs of a Unix time in seconds and the store's revision at that time, oldest first. Times at which the
    /// revision had not changed since the previous pair are left out.
    /// </summary>
    public ReadOnlyMemory<byte> RevisionsJson() => Json(writer =>
    {
        writer.WriteStartArray("revisions");
        lock (_lock)
        {
            // The current revision is added to the output but not to _times, because frequent requests would push the day's times
            // out of the queue.
            (long Seconds, long Revision) now = (_member.Options.Time.GetUtcNow().ToUnixTimeSeconds(), _member.Keyspace.Revision);
            foreach ((long seconds, long revision) in now.Revision == _lastRevision ? _times : _times.Append(now))
            {
                writer.WriteStartArray();
                writer.WriteNumberValue(seconds);
                writer.WriteNumberValue(revision);
                writer.WriteEndArray();
            }
        }

        writer.WriteEndArray();
    });

    /// <summary>
    /// Returns JSON with the load samples of the last hour, and the load of those given prefixes that the caller may see.
    /// </summary>
    public ReadOnlyMemory<byte> LoadJson(AuthInfo? caller,
        IEnumerable<(byte[] Prefix, long Reads, long Writes, long Bytes)> prefixes) => Json(writer =>
    {
        // The console divides by the time between samples, which a step of the wall clock must not change. So samples carry
        // monotonic timestamps, and all are converted with one reading of the wall clock.
        TimeProvider time = _member.Options.Time;
        (DateTimeOffset now, long timestamp) = (time.GetUtcNow(), time.GetTimestamp());
        writer.WriteStartArray("samples");
        lock (_lock)
        {
            foreach (LoadSample sample in _samples)
            {
                Write(writer, sample, now - time.GetElapsedTime(sample.Timestamp, timestamp));
            }
        }

        writer.WriteEndArray();
        writer.WriteStartArray("prefixes");
        foreach ((byte[] prefix, long reads, long writes, long bytes) in prefixes.Where(use => MaySee(caller, use.Prefix)))
        {
            writer.WriteStartObject();
            writer.WriteBase64String("prefix", prefix);
            writer.WriteNumber("reads", reads);
            writer.WriteNumber("writes", writes);
            writer.WriteNumber("bytes", bytes);
            writer.WriteEndObject();
        }

        writer.WriteEndArray();
    });

    private bool MaySee(AuthInfo? caller, byte[] prefix)
    {
        try
        {
            _member.Auth.CheckVisible(caller, new KeyRange(prefix.Length == 0 ? [0] : prefix, KeyRanges.EndOfPrefix(prefix)));
            return true;
        }
        catch (Exception refusal) when (refusal is EtcdException or AuthException)
        {
            return false;
        }
    }

    private void Tick()
    {
        try
        {
            Step();
        }
        catch (Exception error)
        {
            _member.Options.Supervisor.Report(TaskName, error);
        }
    }

    private void Step()
    {
        MarkRevision();
        lock (_lock)
        {
            if (_steps++ % 2 == 0)
            {
                _samples.Enqueue(Look());
            }

            Trim(_samples, MaxSamples);
        }
    }

    private static void Trim<T>(Queue<T> queue, int most)
    {
        while (queue.Count > most)
        {
            queue.Dequeue();
        }
    }

    private LoadSample Look()
    {
        MemberMetrics metrics = _member.Options.Metrics;
        return new LoadSample(_member.Options.Time.GetTimestamp(), (long)metrics.Puts.Value, (long)metrics.Ranges.Value,
            metrics.WalSync.Count, metrics.WalSync.Sum, metrics.BackendCommit.Count, metrics.BackendCommit.Sum,
            _member.Backend.Size, _member.Backend.SizeInUse, _member.Watches.WatcherCount, Environment.WorkingSet);
    }

    private static void Write(Utf8JsonWriter writer, in LoadSample sample, DateTimeOffset time)
    {
        writer.WriteStartObject();
        writer.WriteNumber("time", time.ToUnixTimeMilliseconds() / 1000.0);
        writer.WriteNumber("puts", sample.Puts);
        writer.WriteNumber("ranges", sample.Ranges);
        writer.WriteNumber("syncs", sample.Syncs);
        writer.WriteNumber("syncSeconds", sample.SyncSeconds);
        writer.WriteNumber("commits", sample.Commits);
        writer.WriteNumber("commitSeconds", sample.CommitSeconds);
        writer.WriteNumber("size", sample.Size);
        writer.WriteNumber("used", sample.Used);
        writer.WriteNumber("watchers", sample.Watchers);
        writer.WriteNumber("memory", sample.Memory);
        writer.WriteEndObject();
    }

    private static ReadOnlyMemory<byte> Json(Action<Utf8JsonWriter> write)
    {
        var output = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(output);
        writer.WriteStartObject();
        write(writer);
        writer.WriteEndObject();
        writer.Flush();
        return output.WrittenMemory;
    }
}

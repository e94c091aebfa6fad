namespace Quorate.Client.Tests;

public sealed class BackgroundLoopTests
{
    private readonly SkippingTime _time = new();
    private readonly RecordingLogs _logs = new();

    /// <summary>An exception that repeats is logged only once.</summary>
    [Fact]
    public async Task A_background_loop_of_the_client_library_restarts_after_any_exception()
    {
        var full = new EtcdException(Grpc.Core.StatusCode.ResourceExhausted, "full");
        await RunAsync([full, full, full, new TaskCanceledException("timeout"), new FormatException("typo")]);
        const string Failed = "The test failed and is restarting";
        Assert.Equal([$"Warning: {Failed}: full", $"Error: {Failed}: timeout", $"Error: {Failed}: typo"], _logs.Lines);
    }

    /// <summary>Also checks that a persistent error is logged only occasionally.</summary>
    [Fact]
    public async Task The_delay_between_restarts_of_a_failing_background_loop_grows_to_at_most_four_seconds()
    {
        await RunAsync(Enumerable.Repeat(new FormatException("typo"), 40));
        Assert.InRange(_time.Pauses[0].TotalSeconds, 0.1, 0.25);
        Assert.All(_time.Pauses[4..], pause => Assert.InRange(pause.TotalSeconds, 2, 4));
        Assert.InRange(_logs.Lines.Count, 2, 3);
    }

    private Task RunAsync(IEnumerable<Exception> failures)
    {
        Queue<Exception> errors = new(failures);
        return new BackgroundLoop("The test", _logs, _time).RunAsync(
            _ => errors.TryDequeue(out Exception? error) ? Task.FromException(error) : Task.CompletedTask, default);
    }

    /// <summary>A fake clock that skips each delay by advancing to its end.</summary>
    private sealed class SkippingTime : TimeProvider
    {
        public List<TimeSpan> Pauses { get; } = [];

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Pauses.Sum(pause => pause.Ticks);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Pauses.Add(dueTime);
            return System.CreateTimer(callback, state, TimeSpan.Zero, period);
        }
    }
}

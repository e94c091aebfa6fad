using System.Buffers;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using Quorate.Diagnostics.Metrics;
using Quorate.Diagnostics.Supervision;
using Quorate.Server.Hosting;

namespace Quorate.Server.Tests.Operations;

public sealed class SupervisorTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _lines = [];
    private readonly List<string> _ends = [];
    private readonly Supervisor _supervisor;

    public SupervisorTests()
    {
        _supervisor = new Supervisor((_, message, fields) => _lines.Add($"{message}: {fields[0].Value}"), _time);
        _supervisor.EndWith((task, error) => _ends.Add($"{task}: {error.Message}"));
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>A timeout inside a loop looks like a cancellation, and must not pass for its regular end.</summary>
    [Fact]
    public async Task A_failed_loop_is_logged_counted_and_started_again_after_a_pause()
    {
        int starts = 0;
        Task running = _supervisor.RunAsync("loop",
            () => ++starts == 1 ? throw new OperationCanceledException() : Task.CompletedTask, Cancellation);
        Assert.Equal(1, starts);
        _time.Advance(Supervisor.RestartDelay);
        await running;
        Assert.Equal(2, starts);
        Assert.Equal(["background task failed: loop"], _lines);
        Assert.Contains("quorate_task_failures_total{task=\"loop\"} 1\n", Metrics(), StringComparison.Ordinal);
        Assert.Empty(_ends);
    }

    [Fact]
    public async Task A_loop_that_is_stopped_has_not_failed()
    {
        using var stop = new CancellationTokenSource();
        Task running = _supervisor.RunAsync("loop", () => Task.Delay(Timeout.Infinite, stop.Token), stop.Token);
        await stop.CancelAsync();
        await running;
        Assert.Empty(_lines);
    }

    [Fact]
    public void Frequent_failures_are_all_counted_but_logged_once_per_interval()
    {
        for (int failure = 0; failure < 6; failure++)
        {
            _supervisor.Observe("job", Task.FromException(new IOException()));
            _time.Advance(Supervisor.LogInterval / 5);
        }

        Assert.Equal(2, _lines.Count);
        Assert.Contains("{task=\"job\"} 6\n", Metrics(), StringComparison.Ordinal);
    }

    [Fact]
    public void The_first_failure_of_an_essential_task_ends_the_owner()
    {
        _supervisor.Require("done", Task.CompletedTask);
        _supervisor.Require("first", Task.FromException(new IOException("cause")));
        _supervisor.Require("second", Task.FromException(new IOException("effect")));
        Assert.Equal(["first: cause"], _ends);
    }

    [Fact]
    public void Ending_the_owner_allocates_nothing()
    {
        var error = new OutOfMemoryException();
        _supervisor.Fail("warm-up", error);
        var supervisor = new Supervisor(log: null, _time);
        Exception? reported = null;
        supervisor.EndWith((_, cause) => reported = cause);
        long before = GC.GetAllocatedBytesForCurrentThread();
        supervisor.Fail("task", error);
        Assert.Equal(before, GC.GetAllocatedBytesForCurrentThread());
        Assert.Same(error, reported);
    }

    [Fact]
    public async Task A_failure_that_cannot_be_logged_ends_the_owner_as_soon_as_there_is_memory_for_that()
    {
        var supervisor = new Supervisor((_, _, _) => throw new OutOfMemoryException(), _time);
        var ended = new TaskCompletionSource<string>();
        int attempts = 0;
        supervisor.EndWith((task, _) => ended.SetResult(++attempts < 3 ? throw new OutOfMemoryException() : task));
        supervisor.Report("job", new IOException());
        Assert.Equal("job", await ended.Task.WaitAsync(TimeSpan.FromMinutes(1), Cancellation));
    }

    [Fact]
    public async Task An_embedded_member_whose_watches_fail_stops_and_reports_the_error_to_its_host()
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("quorate-supervisor-");
        try
        {
            await using EtcdServer server = await EtcdServer.StartAsync(new EtcdServerOptions
            {
                DataDirectory = directory.FullName,
                ListenClientUrls = ["http://127.0.0.1:0"],
                ListenPeerUrls = ["http://127.0.0.1:0"],
            }, Cancellation);
            using Mvcc.Watching.WatchStream stream = server.Member.Watches.Open();
            stream.Create(new Protocol.WatchCreateRequest());
            server.Member.Watches.Append(2, [null!, null!]);
            string reason = await server.Stopped.WaitAsync(TimeSpan.FromMinutes(1), Cancellation);
            Assert.Equal(Assert.IsType<NullReferenceException>(server.Failure).Message, reason);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private string Metrics()
    {
        var registry = new MetricRegistry();
        var text = new ArrayBufferWriter<byte>();
        _supervisor.RegisterMetrics(registry);
        registry.Write(text);
        return Encoding.UTF8.GetString(text.WrittenSpan);
    }
}

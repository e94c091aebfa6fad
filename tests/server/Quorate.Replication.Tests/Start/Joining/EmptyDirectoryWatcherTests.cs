using Microsoft.Extensions.Time.Testing;
using Quorate.Replication.Start.Joining;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;

namespace Quorate.Replication.Tests.Start.Joining;

public sealed class EmptyDirectoryWatcherTests
{
    private readonly IFileSystem _files = new SimulatedDisk(1).Mount();
    private readonly SteppingClock _clock = new();
    private DateTimeOffset _changed = DateTimeOffset.UnixEpoch;

    [Theory]
    [InlineData("member/snap/.db.Xa81Qz", true)]
    [InlineData("member/wal/.0.wal.Xa81Qz", true)]
    [InlineData("member/wal/etcd.log", false)]
    [InlineData("member.restoring/snap/db", true)]
    [InlineData("fixtures/peer/cert.pem", false)]
    public void The_temporary_files_of_a_copy_or_a_restore_count_as_data(string path, bool isData)
    {
        EmptyDirectoryWatcher directory = Watch();
        Create(path);

        Assert.Equal(isData, directory.HasData);
    }

    [Fact]
    public void The_empty_database_of_an_interrupted_start_does_not_hide_one_that_is_mounted_over_it()
    {
        Create("member/snap/db");
        EmptyDirectoryWatcher directory = Watch();
        directory.CheckLeftovers(() => _changed = _clock.GetUtcNow());
        Assert.False(directory.HasData);

        _changed = DateTimeOffset.UnixEpoch;
        Assert.True(directory.HasData);
    }

    [Theory]
    [InlineData(-1, 0, false)]
    [InlineData(-1, 1, false)]
    [InlineData(0, 1, false)]
    [InlineData(0, 0, true)]
    public async Task A_step_of_the_clock_does_not_make_a_copy_look_like_a_mount(int hoursBefore, int hoursAfter, bool isMount)
    {
        EmptyDirectoryWatcher directory = Watch();
        _clock.Monotonic.Advance(TimeSpan.FromMinutes(1));
        _clock.Offset += TimeSpan.FromHours(hoursBefore);
        Create("member/snap/db");
        Create("member/wal/0.wal");
        _changed = isMount ? _changed : _clock.GetUtcNow();
        Assert.True(directory.HasData);
        _clock.Offset += TimeSpan.FromHours(hoursAfter);

        Task<bool> isComplete = directory.IsCompleteOrGoneAsync(CancellationToken.None);
        _clock.Monotonic.Advance(TimeSpan.FromMinutes(1));

        Assert.Equal(isMount, await isComplete);
    }

    private EmptyDirectoryWatcher Watch() => new(_files, "/data", "/data/member/wal", _clock, _ => _changed);

    private void Create(string path)
    {
        _files.CreateDurableDirectory($"/data/{path[..path.LastIndexOf('/')]}");
        _files.Open($"/data/{path}", OpenMode.Create).Dispose();
    }

    private sealed class SteppingClock : TimeProvider
    {
        public FakeTimeProvider Monotonic { get; } = new();

        public TimeSpan Offset { get; set; }

        public override long TimestampFrequency => Monotonic.TimestampFrequency;

        public override DateTimeOffset GetUtcNow() => Monotonic.GetUtcNow() + Offset;

        public override long GetTimestamp() => Monotonic.GetTimestamp();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            Monotonic.CreateTimer(callback, state, dueTime, period);
    }
}

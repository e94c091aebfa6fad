using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

/// <summary>The progress notification before a stop or an expiry. Some clients resume at its revision, not after it.</summary>
public sealed class LastNoticeTests : IDisposable
{
    private readonly TestStore _store = new(new SimulatedDisk(1).Mount(), "/db");

    public void Dispose() => _store.Dispose();

    /// <param name="before">The keys that are written before the watch of the key "k" is created, from revision 2 on.</param>
    /// <param name="expected">The revision of the notification; null for none.</param>
    [Theory]
    [InlineData("", 0, "k", null)]
    [InlineData("", 0, "kx", 3L)]
    [InlineData("", 0, "x", 2L)]
    [InlineData("xk", 2, "", null)]
    [InlineData("kx", 2, "", 3L)]
    [InlineData("k", 3, "", null)]
    [InlineData("k", 3, "x", 3L)]
    public void It_skips_a_watch_whose_last_event_has_its_revision(string before, long start, string after, long? expected)
    {
        using WatchStream stream = _store.Watches.Open();
        Write(before);
        stream.Create(new WatchCreateRequest { Key = TestStore.Bytes("k"), StartRevision = start, ProgressNotify = true });
        Write(after);
        ReadAll(stream);

        stream.NotifyProgress(isBeforeEnd: true);

        Assert.Equal(expected, stream.TryRead()?.Revision);
    }

    [Fact]
    public void The_second_periodic_notification_after_an_event_has_its_revision_as_on_etcd()
    {
        using WatchStream stream = _store.Watches.Open();
        stream.Create(new WatchCreateRequest { Key = TestStore.Bytes("k"), ProgressNotify = true });
        Write("k");
        ReadAll(stream);

        stream.NotifyProgress();
        Assert.Null(stream.TryRead());
        stream.NotifyProgress();

        Assert.Equal(2, stream.TryRead()?.Revision);
    }

    private static void ReadAll(WatchStream stream)
    {
        while (stream.TryRead() is not null)
        {
        }
    }

    private void Write(string keys)
    {
        foreach (char key in keys)
        {
            _store.Put($"{key}", "v");
        }

        _store.Watches.Dispatch();
    }
}

using Quorate.Simulation.Disks;
using Quorate.Storage.Files;

namespace Quorate.Storage.Tests.Files;

public sealed class DiskSpaceReserveTests
{
    private readonly SimulatedDisk _disk = new(1) { Capacity = 100 << 20 };
    private readonly DiskFullRetryFileSystem _files;

    public DiskSpaceReserveTests()
    {
        _disk.Mount().CreateDirectory("/snap");
        _files = new DiskFullRetryFileSystem(_disk.Mount(), new DiskSpaceReserve(_disk.Mount(), "/snap", "/wal"));
    }

    private DiskSpaceReserve Space => _files.Space;

    [Fact]
    public void The_reserve_shrinks_with_the_database()
    {
        Space.Update(size: 80 << 20, freePages: 0);
        Assert.Equal(40 << 20, _disk.Used);
        Space.Update(size: 0, freePages: 0);
        Assert.Equal(32 << 20, _disk.Used);
    }

    [Fact]
    public void A_claim_lasts_until_its_change_is_committed_and_ignores_free_space_that_a_write_has_disproved()
    {
        (_disk.Capacity, _disk.ReportedFree) = (0, 100 << 20);
        using (IDisposable? first = CommitAndClaim())
        {
            Assert.NotNull(first);
            Assert.Null(CommitAndClaim() ?? CommitAndClaim() ?? CommitAndClaim());
        }

        Assert.Null(CommitAndClaim());
        Assert.NotNull(CommitAndClaim());

        IDisposable? CommitAndClaim()
        {
            Space.Update(size: 0, freePages: 1000);
            return Space.TryClaim(600, isCompacted: false);
        }
    }

    [Fact]
    public void Beside_an_incomplete_reserve_the_log_keeps_its_preallocation_until_a_write_needs_it()
    {
        _disk.Capacity = 3 << 20;
        Space.Update(size: 0, freePages: 0);
        Assert.True(Space.TryKeep(60 << 20));

        Assert.True(Space.TryRelease(attempt: 0));
        Assert.Equal((false, false), (Space.TryKeep(60 << 20), Space.IsFull));
        Space.NoteLogReleased();
        Assert.True(Space.IsFull);
    }

    [Theory]
    [InlineData("db", true)]
    [InlineData("0-0.wal", true)]
    [InlineData("1.tmp", true)]
    [InlineData("1-1.snap", true)]
    [InlineData("db.tmp.staged-1", false)]
    [InlineData("index.0", false)]
    public void Only_files_that_a_member_cannot_do_without_wait_for_free_space(string name, bool waits)
    {
        _disk.Capacity = 0;
        Space.Wait.Pause = () =>
        {
            _disk.Capacity = Space.Wait.Reason is null ? 0 : 100;
            return true;
        };
        using IFile file = _files.Open($"/snap/{name}", OpenMode.Create);

        Assert.Equal(waits, FileErrors.TryAllocate(() => file.Write(0, new byte[100])));
        Assert.Equal((waits ? 100 : 0, null, false), (file.Length, Space.Wait.Reason, Space.Wait.Began.IsCancellationRequested));
    }
}

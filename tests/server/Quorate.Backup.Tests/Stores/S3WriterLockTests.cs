using System.Text;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Tests.Stores;

public sealed class S3WriterLockTests : S3Fixture
{
    [Fact]
    public void A_second_backup_process_is_refused_until_the_first_one_releases_the_S3_lock()
    {
        using S3Store first = Open(), second = Open();
        using (first.Claim())
        {
            Assert.Contains($"writes to s3://b/p: process {Environment.ProcessId} on ",
                Assert.Throws<BackupException>(second.Claim).Message);
            first.Write("a", "1"u8);
        }

        DateTimeOffset released = Time.GetUtcNow();
        second.Claim();
        Assert.Equal(released, Time.GetUtcNow());
    }

    [Theory]
    [InlineData("another host", 30)]
    [InlineData("ended", 0)]
    [InlineData("same process ID", 0)]
    [InlineData("copied folder", 0)]
    public void A_new_backup_process_takes_over_the_S3_lock_of_a_dead_process(string holder, int seconds)
    {
        LockHolder earlier = LockHolder.ForThisProcess() with { Run = Guid.NewGuid() };
        Service.Objects["p/lock"] = (Encoding.UTF8.GetBytes(holder switch
        {
            "another host" => (earlier with { Host = "another host" }).Format(),
            "ended" => (earlier with { ProcessId = int.MaxValue }).Format(),
            "same process ID" => earlier.Format(),
            _ => "",
        }), null);
        using S3Store store = OpenClaimed();
        Assert.Equal(Time.Start.AddSeconds(seconds), Time.GetUtcNow());
        store.Write("a", "1"u8);
    }

    [Fact]
    public void A_backup_process_whose_S3_lock_was_taken_over_cannot_write_or_delete_objects()
    {
        S3Store first = OpenClaimed();
        first.Write("a", "1"u8);

        // Fail the requests with which the first backup process renews its S3 lock.
        Service.Fault = (request, answer) => request.Method == HttpMethod.Put && Time.GetUtcNow() <= Time.Start.AddSeconds(30)
            && !request.Content!.ReadAsStringAsync().Result.Contains(" 0 ", StringComparison.Ordinal)
            ? FakeS3.Error(500, "InternalError") : answer();
        using S3Store second = OpenClaimed();
        Time.Advance(TimeSpan.FromSeconds(1));
        Assert.Throws<BackupException>(() => first.Delete("a"));
        Assert.Throws<BackupException>(() => first.Write("b", "2"u8));
        Time.Advance(S3WriterLock.Expiry);
        first.Dispose();
        second.Write("c", "3"u8);
        Assert.Equal(["a", "c"], second.Names());
    }

    /// <summary>A bucket with Object Lock keeps every version of the lock.</summary>
    [Fact]
    public void The_S3_lock_is_renewed_only_when_another_process_asks_for_it()
    {
        using S3Store first = OpenClaimed(), second = Open();
        int renewals = 0;
        Service.Fault = (request, answer) =>
        {
            renewals += request.Method == HttpMethod.Put && request.RequestUri!.AbsolutePath == "/b/p/lock" ? 1 : 0;
            return answer();
        };
        for (int requests = 0; requests < 3; requests++)
        {
            Time.Advance(TimeSpan.FromMinutes(2));
            Assert.Equal(requests, renewals);
            Assert.Throws<BackupException>(second.Claim);
        }

        Assert.Empty(first.ListTop());
    }

    [Fact]
    public void A_backup_process_ends_if_all_objects_under_its_S3_prefix_were_deleted()
    {
        using S3Store store = OpenClaimed();
        Service.Objects.Clear();
        Time.Advance(S3WriterLock.Expiry);
        Assert.Contains("was emptied", Assert.Throws<BackupException>(() => store.Write("a", "1"u8)).Message);
        Assert.Empty(Service.Objects);
    }
}

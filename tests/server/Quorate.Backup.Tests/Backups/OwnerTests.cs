using System.Diagnostics;
using Quorate.Backup.Restore;

namespace Quorate.Backup.Tests.Backups;

/// <summary>Tests file ownership after root restores into a directory that belongs to another user.</summary>
[LinuxOnly]
public sealed class OwnerTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-owner-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("home/new/data/", null, "")]
    [InlineData("home/empty", "home/wal", "")]
    [InlineData("home/data", "home/empty", "")]
    [InlineData("home/data", "home/data/member/log", "")]
    [InlineData("home/data", "wal", " wal wal/log")]
    public void Restored_files_get_the_same_owner_as_the_directory_in_which_they_are_created(
        string data, string? wal, string ofRoot)
    {
        using RestoreDirectories target = Restore(data, wal);
        target.Complete();
        Assert.Equal($"home/old other other/file{ofRoot}", FilesOfRoot());
    }

    [Theory]
    [InlineData("mv home/empty home/away; ln -s ../other home/empty; chown -h 4242 home/empty")]
    [InlineData("ln other/file home/empty/link")]
    [InlineData("rm -r home/data/*/wal; ln -s $PWD/other $(echo home/data/*)/wal")]
    public void A_restore_does_not_follow_symbolic_or_hard_links_when_it_sets_the_owner_of_the_restored_files(string change)
    {
        using RestoreDirectories target = Restore("home/data", change.Contains("empty") ? "home/empty" : null);
        Shell(change);
        target.Complete();
        Assert.EndsWith("home/old other other/file", FilesOfRoot());
    }

    [Theory]
    [InlineData("home/data", true)]
    [InlineData("home/data", false)]
    [InlineData("home/data/member.restoring", false)]
    [InlineData("home/empty", true)]
    [InlineData("home/empty", false)]
    public void A_restore_neither_writes_nor_deletes_through_a_link_that_replaces_its_directory(string swapped, bool completes)
    {
        string swap = $"mkdir -p {swapped}; mv {swapped} home/away; ln -s $PWD/other {swapped}";
        using (RestoreDirectories target = Restore("home/data", "home/empty", swap))
        {
            Assert.Equal("file\n", Shell("ls other"));
            if (completes)
            {
                target.Complete();
            }
        }

        Assert.Equal("file\n", Shell("ls other"));
    }

    private RestoreDirectories Restore(string data, string? wal, string afterClaim = "")
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can change an owner");
        Shell("mkdir -p home/empty other; chown -R 4242 home; touch home/old other/file");
        var target = RestoreDirectories.Claim($"{_folder}/{data}", wal is null ? null : $"{_folder}/{wal}");
        Shell(afterClaim);
        File.WriteAllText($"{Directory.CreateDirectory(target.SnapshotDirectory).FullName}/db", "");
        File.WriteAllText($"{Directory.CreateDirectory(target.WalDirectory).FullName}/log", "");
        return target;
    }

    private string FilesOfRoot() => Shell("find * -uid 0 | LC_ALL=C sort | xargs").Trim();

    private string Shell(string commands)
    {
        using Process shell = Process.Start(
            new ProcessStartInfo("sh", ["-ec", commands]) { WorkingDirectory = _folder, RedirectStandardOutput = true })!;
        string output = shell.StandardOutput.ReadToEnd();
        shell.WaitForExit();
        Assert.Equal(0, shell.ExitCode);
        return output;
    }
}

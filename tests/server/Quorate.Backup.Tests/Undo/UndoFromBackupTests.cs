using System.Text.Json;
using Google.Protobuf;
using Quorate.Backup.Restore;
using Quorate.Backup.Tests.Backups;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Tools.Tests.Plans;

namespace Quorate.Backup.Tests.Undo;

/// <summary>Tests "etcdutl changes" and "etcdutl undo" when they read the history from a backup (--from).</summary>
public sealed class UndoFromBackupTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-undo-").FullName;

    private string From => $"--from={_folder}";

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    /// <summary>Also checks that the undo keeps the values that were written after the deletion.</summary>
    [Fact]
    public async Task Etcdutl_undo_can_revert_a_deletion_from_a_backup_after_the_cluster_has_compacted_the_old_values()
    {
        await using var member = await BackedUpMember.StartAsync();
        await BackUpMistakeAsync(member);
        await using var etcd = new UndoCluster(member.Client);
        await etcd.Client.CompactAsync(await etcd.PutAsync("/p/b=later", "/p/c=later"));
        Assert.Contains("--from reads it from a backup", (await etcd.RunAsync("undo", "/p/", "--revision=4", "--yes")).Error);

        Assert.Equal(["history-0001 3 create", "history-0001 5 delete", "history-0001 5 delete"],
            (await etcd.OutputAsync("changes", "/p/", From, "-w", "json")).TrimEnd().Split('\n')
            .Select(line => JsonElement.Parse(line))
            .Select(line => $"{line.GetProperty("history")} {line.GetProperty("revision")} {line.GetProperty("action")}"));

        string output = await etcd.OutputAsync("undo", "/p/", From, "--revision=4", "--until-revision=5", "--yes");
        Assert.Equal("/p/a=1@7 /p/b=later /p/c=later /q=3", await etcd.StateAsync());
        Assert.Contains("--history=history-0001", UndoCluster.CommandsIn(output)[0]);
        await etcd.OutputAsync([.. UndoCluster.CommandsIn(output)[^1], "--yes"]);
        Assert.Equal("/p/b=later /p/c=later /q=3", await etcd.StateAsync());
    }

    [Fact]
    public async Task The_way_back_from_an_undo_reads_its_compacted_start_from_the_backup()
    {
        await using var member = await BackedUpMember.StartAsync();
        await BackUpMistakeAsync(member);
        await using var etcd = new UndoCluster(member.Client);
        string output = await etcd.OutputAsync("undo", "/p/", From, "--revision=4", "--yes");
        await etcd.Client.CompactAsync(await etcd.PutAsync("/p/b=later"));

        await etcd.OutputAsync([.. UndoCluster.CommandsIn(output)[^1], "--yes"]);
        Assert.Equal("/p/b=later /q=3", await etcd.StateAsync());
    }

    [Fact]
    public async Task Etcdutl_undo_from_a_backup_succeeds_even_if_the_cluster_compacts_during_the_command()
    {
        await using var member = await BackedUpMember.StartAsync();
        string good = TimeText.Text(await BackUpMistakeAsync(member));
        await using var etcd = new UndoCluster(member.Client);
        Assert.Equal(2, (await etcd.OutputAsync("changes", From, $"--since={good}")).Count(letter => letter == '\n'));
        await etcd.PutManyAsync(20);
        etcd.OnLine = async line =>
        {
            if (line.StartsWith("delete  \"/p/0000\"", StringComparison.Ordinal))
            {
                await etcd.Client.CompactAsync(await etcd.PutAsync("/q=later"));
            }
        };
        await etcd.OutputAsync("undo", "/p/", From, $"--time={good}", "--yes");
        Assert.Equal("/p/a=1@7 /p/b=2 /q=later", await etcd.StateAsync());
    }

    /// <summary>Also checks that "etcdutl undo --other-cluster" does not restore keys that were attached to a lease.</summary>
    [Fact]
    public async Task Etcdutl_undo_accepts_a_backup_of_another_cluster_only_with_the_other_cluster_flag()
    {
        await using var member = await BackedUpMember.StartAsync();
        await BackUpMistakeAsync(member);
        await using UndoCluster other = await UndoCluster.StartAsync();
        await other.Client.GrantLeaseAsync(TimeSpan.FromHours(1), 7);
        Assert.Contains("its cluster has the ID", (await other.RunAsync("undo", "/p/", From, "--revision=4", "--yes")).Error);
        Assert.Equal("", await other.StateAsync());
        await other.OutputAsync("undo", "/p/", From, "--revision=4", "--yes", "--other-cluster");
        Assert.Equal("/p/b=2", await other.StateAsync());
    }

    [Theory]
    [InlineData("/x=1", false, "it has revision 5, and this cluster is only at 2")]
    [InlineData("/x=1 /x=2 /x=3 /x=4 /x=5", false, "the key \"/q\" at revision 5 is not the same in both")]
    [InlineData("/p/x=1 /x=2 /x=3 /x=4 /x=5", true, "the key \"/p/x\" at revision 4 is not the same in both")]
    public async Task Etcdutl_undo_rejects_a_backup_with_the_right_cluster_ID_if_its_revisions_do_not_match_the_cluster(
        string puts, bool compacts, string expected)
    {
        await using var member = await BackedUpMember.StartAsync();
        await BackUpMistakeAsync(member);
        await member.ReplaceClusterAsync();
        await using var etcd = new UndoCluster(member.Client);
        long revision = await etcd.PutAsync(puts.Split(' '));
        await etcd.Client.CompactAsync(compacts ? revision : 1);
        string before = await etcd.StateAsync();
        Assert.Contains(expected, (await etcd.RunAsync("undo", "/p/", From, "--revision=4", "--yes")).Error);
        Assert.Equal(before, await etcd.StateAsync());
    }

    [Fact]
    public async Task Keys_are_read_from_a_backup_in_several_passes_if_they_do_not_all_fit_into_memory()
    {
        await using var member = await BackedUpMember.StartAsync();
        await using var etcd = new UndoCluster(member.Client);
        await etcd.PutAsync([.. Enumerable.Range(0, 60).Select(number => $"k{number * 7 % 23}={number}")]);
        await etcd.Client.DeleteAsync(KeyRange.Prefix("k2"));
        await member.StartBackupAsync();
        var point = RestorePoint.Find(member.Catalog, new RequestedRestorePoint());
        foreach (long maxBytes in (long[])[1, 700, 1 << 20])
        {
            Assert.Equal(await etcd.StateAsync(), string.Join(' ', BackupKeyReader
                .Read(point, ByteString.CopyFrom(0), ByteString.CopyFrom(0), null, maxBytes)
                .Select(pair => $"{pair.Key.ToStringUtf8()}={pair.Value.ToStringUtf8()}")));
        }
    }

    /// <summary>
    /// Backs up a member while writing keys up to revision 4. Revision 5 then deletes all keys under /p/ "by mistake". Returns a
    /// time at which revision 4 was current.
    /// </summary>
    private async Task<DateTimeOffset> BackUpMistakeAsync(BackedUpMember member)
    {
        await member.Client.GrantLeaseAsync(TimeSpan.FromHours(1), 7);
        await member.Client.PutAsync("/p/a", "1", lease: 7);
        await member.StartBackupAsync();
        await member.Client.PutAsync("/p/b", "2");
        await member.Client.PutAsync("/q", "3");
        DateTimeOffset good = await member.SettleAsync();
        await member.Client.DeleteAsync(KeyRange.Prefix("/p/"));
        await member.SettleAsync();
        await member.StopBackupAsync();
        foreach ((string name, byte[] content) in member.Store.Files)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.Join(_folder, name))!);
            await File.WriteAllBytesAsync(Path.Join(_folder, name), content);
        }

        return good;
    }
}

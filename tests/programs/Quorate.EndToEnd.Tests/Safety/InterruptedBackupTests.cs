using System.Globalization;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol.KeyValues;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>
/// Runs a continuous backup of a busy cluster, and interrupts the backup by killing processes and filling its disk. A sample of
/// revisions must then be restored exactly, and "etcdutl backup verify" must detect flipped bits in the backup files.
/// QUORATE_BACKUP_INTERRUPTIONS, QUORATE_BACKUP_RESTORES and QUORATE_BACKUP_FLIPS set the numbers of interruptions, restores and
/// bit flips. QUORATE_BACKUP_SEED sets the random seed.
/// </summary>
public sealed class InterruptedBackupTests : IAsyncDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;
    private readonly Random _random = new(Number("QUORATE_BACKUP_SEED", 1));

    private string Disk => $"{_folder}/disk";

    public async ValueTask DisposeAsync()
    {
        await Command.RunAsync("umount", [Disk]);
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    [Interop]
    public async Task Any_backed_up_revision_can_be_restored_exactly_after_the_continuous_backup_was_interrupted()
    {
        Needs.Require(NamespaceNetwork.IsPossible, "a small disk can only be mounted by root");
        Directory.CreateDirectory(Disk);
        await Command.OutputAsync("mount", ["-t", "tmpfs", "-o", "size=96m,mode=0700", "quorate-backup", Disk]);
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd],
            "--heartbeat-interval=50", "--election-timeout=500");
        await using var backup =
            new RunningBackup($"{Disk}/backup", "--endpoints", Ctl.EndpointsOf(cluster.Members), "--base-interval=5s");
        await using var writers = new RandomWriters(cluster.Members, _random.Next());
        backup.Start();
        for (int number = 0; number < Number("QUORATE_BACKUP_INTERRUPTIONS", 8); number++)
        {
            await writers.MoreAsync(_random.Next(500));
            await InterruptAsync(number % 4, cluster, backup, writers);
        }

        await writers.DisposeAsync();
        StoreHistory history = await StoreHistory.ReadAsync(cluster.Members[0]);
        Assert.All(writers.Acknowledged, put => Assert.True(history.HasPut(put.Revision, put.Key, put.Value)));
        await backup.HasAsync(history.Revision);
        Assert.Equal(0, await backup.Program!.StopAsync());

        // The cluster was never compacted, so the backup must cover one range of revisions without gaps.
        (long first, long last) = Assert.Single(await backup.ListAsync());
        Assert.Equal(history.Revision, last);
        Command verified = await backup.RunAsync("verify");
        Assert.True(verified.ExitCode == 0, verified.Error);
        await Parallel.ForAsync(0, Number("QUORATE_BACKUP_RESTORES", 20), new ParallelOptions { MaxDegreeOfParallelism = 2 },
            async (number, _) => await AssertRestoredAsync(backup, history,
                number == 0 ? first : number == 1 ? last : NextLong(first, last)));
        await FindFlippedBitsAsync(backup);
    }

    private static int Number(string variable, int standard) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), CultureInfo.InvariantCulture, out int number)
            ? number : standard;

    private long NextLong(long from, long to)
    {
        lock (_random)
        {
            return _random.NextInt64(from, to + 1);
        }
    }

    private async Task InterruptAsync(int kind, TestCluster cluster, RunningBackup backup, RandomWriters writers)
    {
        switch (kind)
        {
            case 0:
                await backup.Program!.KillAsync();
                await writers.MoreAsync(_random.Next(300));
                backup.Start();
                break;
            case 1:
                ClusterMember member = cluster.Members[_random.Next(cluster.Members.Count)];
                await member.KillAsync();
                await writers.MoreAsync(_random.Next(300));
                member.Restart();
                break;
            case 2:
                await Task.WhenAll(cluster.Members.Select(each => each.KillAsync()));
                cluster.Members.ForEach(each => each.Restart());
                await cluster.HealthyAsync();
                break;
            default:
                int before = backup.Program!.Output.Length;
                await FillDiskAsync();
                await Eventually.HoldsAsync(() => Task.FromResult(
                    backup.Program.Output[before..].Contains("No space left", StringComparison.OrdinalIgnoreCase)),
                        () => backup.Output);
                File.Delete($"{Disk}/filler");
                break;
        }
    }

    private async Task FillDiskAsync()
    {
        await using FileStream filler = File.Create($"{Disk}/filler", bufferSize: 0);
        foreach (int size in (int[])[1 << 20, 4096])
        {
            try
            {
                while (true)
                {
                    await filler.WriteAsync(new byte[size]);
                }
            }
            catch (IOException)
            {
                // The disk has no room for another write of this size.
            }
        }
    }

    private async Task AssertRestoredAsync(RunningBackup backup, StoreHistory history, long revision)
    {
        string data = $"{_folder}/restored-{Guid.NewGuid()}";
        Command restored = await backup.RunAsync("restore", "--exact", "--revision", $"{revision}", "--data-dir", data);
        Assert.True(restored.ExitCode == 0, restored.Error);
        (IReadOnlyList<KeyValue> keys, long last) = StoreHistory.Load(data);
        Assert.Equal(revision, last);
        Assert.Equal(history.At(revision), keys);
        Directory.Delete(data, recursive: true);
    }

    private async Task FindFlippedBitsAsync(RunningBackup backup)
    {
        string[] files = [.. Directory.EnumerateFiles(backup.Folder, "*", SearchOption.AllDirectories)
            .Where(path => new FileInfo(path).Length > 0).Order(StringComparer.Ordinal)];
        for (int number = 0; number < Number("QUORATE_BACKUP_FLIPS", 20); number++)
        {
            string path = files[_random.Next(files.Length)];
            long place = _random.NextInt64(new FileInfo(path).Length);
            int bit = 1 << _random.Next(8);
            Flip(path, place, bit);
            Command found = await backup.RunAsync("verify");
            Assert.True(found.ExitCode == 1
                && found.Error.Contains(path.Replace(".gz", "", StringComparison.Ordinal), StringComparison.Ordinal),
                $"bit {bit} of byte {place} of {path}: {found}");
            Flip(path, place, bit);
        }

        Assert.Equal(0, (await backup.RunAsync("verify")).ExitCode);
    }

    private static void Flip(string path, long place, int bit)
    {
        using FileStream file = File.Open(path, FileMode.Open);
        file.Position = place;
        int before = file.ReadByte();
        file.Position = place;
        file.WriteByte((byte)(before ^ bit));
    }
}

using Quorate.Backup.Stores;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>
/// Tests backup and restore under random changes and faults. QUORATE_FIRST_SEED sets the first seed, QUORATE_SEEDS the number of
/// seeds, and QUORATE_STEPS the number of steps per seed.
/// </summary>
public sealed class RandomBackupTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    /// <summary>If the requested state cannot be restored, the restore must fail with an error that says why.</summary>
    [Fact]
    public Task A_restore_from_a_backup_folder_yields_the_cluster_state_at_the_requested_time_or_revision() =>
        RunAsync(first: 1, count: 1, steps: TestSize.Of(usual: 60, full: 150),
            seed => new StoreOptions($"{_folder}/backup-{seed}"));

    /// <summary>If the requested state cannot be restored, the restore must fail with an error that says why.</summary>
    [Fact]
    [Interop]
    public async Task A_restore_from_S3_yields_the_cluster_state_at_the_requested_time_or_revision()
    {
        await using S3Server server = await S3Server.StartAsync("rclone", $"{_folder}/s3");
        await RunAsync(first: 3, count: 1, steps: 40,
            seed => new StoreOptions($"s3://{S3Server.Bucket}/seed-{seed}") { S3 = server.Options with { PageLength = 50 } });
    }

    private static int Number(string variable, int usual) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), out int number) ? number : usual;

    private async Task RunAsync(int first, int count, int steps, Func<int, StoreOptions> placeOf)
    {
        var failures = new List<string>();
        foreach (int seed in Enumerable.Range(Number("QUORATE_FIRST_SEED", first), Number("QUORATE_SEEDS", count)))
        {
            await using var run = new RandomBackupRun(seed, $"{_folder}/run-{seed}", placeOf(seed));
            try
            {
                await Task.Run(() => run.RunAsync(Number("QUORATE_STEPS", steps)));
                RestoreJudge judge = run.Judge;
                string counts = $"seed {seed}: {judge.Exact} exact, {judge.WithDoubts} with a note, {judge.Refused} refused";
                TestContext.Current.TestOutputHelper!.WriteLine(counts);
                Assert.True(judge.Exact > judge.Refused, counts);
            }
            catch (Exception error)
            {
                TestContext.Current.TestOutputHelper!.WriteLine($"seed {seed}:\n{string.Join('\n', run.Log)}\n{error}");
                failures.Add($"seed {seed}: {error.Message}");
            }
        }

        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }
}

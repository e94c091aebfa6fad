using System.Text;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;

namespace Quorate.Storage.Tests.Crashes;

/// <summary>Creates a database and runs many transactions, with a simulated crash before every disk operation.</summary>
public sealed class DatabaseCrashes
{
    private const string Path = "/data/db";

    private static readonly BoltOptions s_options = new() { InitialMapSize = 1 << 20, GrowthStep = 1 << 16 };

    /// <summary>The recovered commit must be the last completed commit or the commit that was in progress.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_database_recovers_to_a_fully_committed_transaction_after_a_crash_at_any_disk_operation(bool isLikeWindows)
    {
        var random = new Random(5);
        var disk = new SimulatedDisk(5) { IsLikeWindows = isLikeWindows };
        SimulatedFileSystem files = disk.Mount();
        files.CreateDirectory("/data");
        files.SyncDirectory("/");
        var committed = new SortedDictionary<string, string>(StringComparer.Ordinal);
        SortedDictionary<string, string> next = committed;
        using var crashes = new EveryCrash(disk, (left, name) =>
        {
            using BoltDatabase database = BoltDatabase.Open(left, Path, s_options);
            string found = Read(database);
            Assert.True(found == Describe(committed) || found == Describe(next), name);
            return found;
        });
        using BoltDatabase database = BoltDatabase.Open(files, Path, s_options);
        var shrinker = new BoltShrinker(database);
        for (int round = 0; round < TestSize.Of(usual: 35, full: 90); round++)
        {
            if (round % 30 >= 25)
            {
                shrinker.StepThoroughly(8);
                continue;
            }

            next = new SortedDictionary<string, string>(committed, StringComparer.Ordinal);
            using BoltWriteTransaction write = database.BeginWrite();
            Change(write.Bucket("b"u8), next, random, deletes: round % 30 >= 20);
            write.Commit();
            committed = next;
        }

        database.Dispose();
        Assert.InRange(crashes.Count, 2_000, int.MaxValue);
        TestContext.Current.TestOutputHelper?.WriteLine($"{crashes.Count} crashes");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Replacing_a_memory_mapped_database_file_does_not_lose_the_new_file_in_a_crash(
        bool isLikeWindows)
    {
        var disk = new SimulatedDisk(6) { IsLikeWindows = isLikeWindows };
        SimulatedFileSystem files = disk.Mount();
        files.CreateDirectory("/data");
        files.SyncDirectory("/");
        Create("/data/next", "new").Dispose();
        BoltDatabase old = Create(Path, "old");
        bool isReplaced = false;
        using var crashes = new EveryCrash(disk, (left, _) =>
        {
            IReadOnlyList<string> names = left.List("/data");
            string path = !isReplaced && names.Contains("next") ? "/data/next" : Path;
            using BoltDatabase database = BoltDatabase.Open(left, path, s_options);
            Assert.Equal("k=new", Read(database));

            // Opening the database must not create, rename or delete files, so that read-only tools work after a crash.
            Assert.Equal(names, left.List("/data"));
            return Read(database);
        });
        old.ReplaceFile("/data/next");
        isReplaced = true;
        old.Dispose();
        Assert.Equal(["db"], files.List("/data"));
        files.SyncDirectory("/data");

        BoltDatabase Create(string path, string value)
        {
            var database = BoltDatabase.Open(files, path, s_options);
            using BoltWriteTransaction write = database.BeginWrite();
            write.Bucket("b"u8).Put([.. "k"u8], Encoding.ASCII.GetBytes(value));
            write.Commit();
            return database;
        }
    }

    private static void Change(BoltWriteBucket bucket, SortedDictionary<string, string> model, Random random, bool deletes)
    {
        for (int i = random.Next(1, 40); i > 0; i--)
        {
            string key = $"key{random.Next(300):d4}";
            if (deletes || random.Next(4) == 0)
            {
                model.Remove(key);
                bucket.Delete(Encoding.ASCII.GetBytes(key));
            }
            else
            {
                string value = new((char)('a' + random.Next(26)), random.Next(1, random.Next(20) == 0 ? 6000 : 300));
                model[key] = value;
                bucket.Put(Encoding.ASCII.GetBytes(key), Encoding.ASCII.GetBytes(value));
            }
        }
    }

    private static string Read(BoltDatabase database)
    {
        using BoltReadTransaction read = database.BeginRead();
        Assert.Empty(BoltCheck.Run(read));
        var found = new SortedDictionary<string, string>(StringComparer.Ordinal);
        BoltCursor? cursor = read.Bucket("b"u8)?.Cursor();
        for (bool more = cursor?.First() ?? false; more; more = cursor!.Next())
        {
            found[Encoding.ASCII.GetString(cursor!.Key)] = Encoding.ASCII.GetString(cursor.Value);
        }

        return Describe(found);
    }

    private static string Describe(SortedDictionary<string, string> pairs) =>
        string.Join(';', pairs.Select(pair => $"{pair.Key}={pair.Value}"));
}

using System.Buffers.Binary;
using System.Text;
using Quorate.Fuzzing.Engine;
using Quorate.Storage;
using Quorate.Storage.Bolt;

namespace Quorate.Fuzzing.Targets;

/// <summary>
/// Fuzzes the database file: opens it, checks it, iterates in both directions, modifies it, shrinks it and reopens it.
/// </summary>
internal sealed class DatabaseTarget : Target
{
    private const string Path = "snap/db";
    private const int PageSize = 1024;

    private static readonly BoltOptions s_options = new()
    {
        PageSize = PageSize,
        InitialMapSize = 1 << 20,
        GrowthStep = 4 * PageSize
    };

    private readonly MemoryFiles _files = new();

    public override string Name => "database";

    public override IEnumerable<byte[]> Samples()
    {
        foreach (int count in (int[])[0, 3, 50, 110])
        {
            _files.Clear();
            using (BoltDatabase database = BoltDatabase.Open(_files, Path, s_options))
            {
                Change(database, count, 0);
                Change(database, count, 3);
            }

            yield return _files.ReadAll(Path);
        }
    }

    public override string Run(byte[] input)
    {
        _files.Reset(Path, input);
        try
        {
            bool isSound;
            int rows;
            long pages;
            using (BoltDatabase database = BoltDatabase.Open(_files, Path, s_options))
            {
                using (BoltReadTransaction reader = database.BeginRead())
                {
                    isSound = BoltCheck.Run(reader).Count == 0;
                    rows = Walk(reader);
                }

                pages = database.SizeInUse / PageSize;
                Change(database, 20, 2);
                var shrinker = new BoltShrinker(database);
                for (int step = 0; shrinker.StepThoroughly(16); step++)
                {
                    Expect(step < 1000, "shrinking does not end");
                }
            }

            using BoltDatabase again = BoltDatabase.Open(_files, Path, s_options);
            using BoltReadTransaction after = again.BeginRead();
            IReadOnlyList<string> faults = BoltCheck.Run(after);
            Expect(!isSound || faults.Count == 0, $"a sound database is damaged by its changes: {string.Join("; ", faults)}");
            return $"{isSound} {(char)('a' + int.Log2(rows + 1))} {(char)('a' + (pages % 50))}";
        }
        catch (StorageException error)
        {
            return error.Message;
        }
        catch (IOException error) when (error.Message.StartsWith("no space", StringComparison.Ordinal))
        {
            return error.Message;
        }
    }

    public override void Repair(byte[] input)
    {
        for (int at = 0; at + PageSize <= input.Length; at += PageSize)
        {
            Span<byte> page = input.AsSpan(at, PageSize);
            if (page[8] == 4)
            {
                ulong hash = 0xcbf29ce484222325;
                foreach (byte next in page.Slice(16, 56))
                {
                    hash = (hash ^ next) * 0x100000001b3;
                }

                BinaryPrimitives.WriteUInt64LittleEndian(page[72..], hash);
                page[80..88].Clear();
            }
            else
            {
                // Remove the page's checksum, so that it looks like a page that Go etcd has written.
                page[^8..].Clear();
            }
        }
    }

    private static int Walk(BoltReadTransaction reader)
    {
        int rows = 0;
        foreach (byte[] name in reader.BucketNames())
        {
            if (reader.Bucket(name) is not { } bucket)
            {
                continue;
            }

            BoltCursor cursor = bucket.Cursor();
            int forward = 0, backward = 0;
            for (bool more = cursor.First(); more; more = cursor.Next())
            {
                forward += cursor.Value.Length >= 0 ? 1 : 0;
                bucket.TryGet(cursor.Key, out _);
            }

            for (bool more = cursor.Last(); more; more = cursor.Previous())
            {
                backward++;
            }

            Expect(forward == backward, "a bucket has another number of rows backwards");
            rows += forward;
        }

        return rows;
    }

    private static void Change(BoltDatabase database, int count, int deleteEvery)
    {
        using BoltWriteTransaction transaction = database.BeginWrite();
        foreach (string name in (string[])["key", "lease", "meta"])
        {
            BoltWriteBucket bucket = transaction.Bucket(Encoding.ASCII.GetBytes(name));
            for (int i = 0; i < count; i++)
            {
                byte[] key = Encoding.ASCII.GetBytes($"{name}{i * 7 % 100:d3}");
                if (deleteEvery > 0 && i % deleteEvery == 0)
                {
                    bucket.Delete(key);
                }
                else
                {
                    bucket.Put(key, new byte[i * 13 % 90]);
                }
            }

            count /= 4;
        }

        transaction.Commit();
    }
}

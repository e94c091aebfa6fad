using Google.Protobuf;
using Quorate.Backup.Restore;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.KeyValues;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Tests.Backups;

public sealed class ObsoleteRowPrunerTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-rows-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData(7)]
    [InlineData(60)]
    [InlineData(1000)]
    public void Only_the_newest_value_of_each_existing_key_is_kept_however_many_passes_it_takes(int keysInPass)
    {
        using Backend backend = Backend.Open(LocalFileSystem.Instance, $"{_folder}/db", new BoltOptions { UnsafeNoSync = true });
        var random = new Random(keysInPass);
        var newest = new long[100];
        for (long revision = 2; revision < 7000; revision++)
        {
            (int key, bool isDeletion) = (random.Next(newest.Length), random.Next(3) == 0);
            backend.PutRow(revision, 0, isDeletion, new KeyValue { Key = ByteString.CopyFromUtf8($"{key}") }.ToByteArray());
            newest[key] = isDeletion ? 0 : revision;
        }

        ObsoleteRowPruner.Delete(backend, keepsMarker: true, keysInPass);

        Assert.Equal(newest.Where(revision => revision > 0).Order(),
            backend.ReadAll(Buckets.Key).Select(row => RevisionKey.Decode(row.Key).Main));
    }

    [Fact]
    public void The_row_of_the_last_recovery_stays_because_members_hash_it()
    {
        using Backend backend = Backend.Open(LocalFileSystem.Instance, $"{_folder}/db", new BoltOptions { UnsafeNoSync = true });
        byte[] row = new KeyValue { Key = ByteString.CopyFromUtf8("key") }.ToByteArray();
        foreach ((long revision, byte[] value) in ((long, byte[])[])[(2, row), (500, []), (1000, []), (1001, row)])
        {
            backend.PutRow(revision, 0, isTombstone: false, value);
        }

        ObsoleteRowPruner.Delete(backend, keepsMarker: true);

        Assert.Equal([1000, 1001], backend.ReadAll(Buckets.Key).Select(each => RevisionKey.Decode(each.Key).Main));
    }
}

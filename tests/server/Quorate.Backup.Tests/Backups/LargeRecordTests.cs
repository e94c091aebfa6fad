using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol.KeyValues;
using Record = Quorate.Backup.Archive.Records.Record;

namespace Quorate.Backup.Tests.Backups;

/// <summary>Large records are written and skipped without being in memory.</summary>
public sealed class LargeRecordTests
{
    private readonly AuthAndMembers _description = new() { Lines = { Enumerable.Repeat(new string('n', 100), 20_000) } };

    [Fact]
    public void Rows_that_are_copied_from_a_stream_become_a_part_of_their_record()
    {
        var accounts = new Accounts { Rows = { new AccountRow { Key = ByteString.CopyFrom(new byte[100_000]) } } };
        using MemoryStream file = new(), rows = new(accounts.ToByteArray());

        RecordFile.Append(file, new Record { Accounts = new() { Description = _description } }, rows);

        Assert.Equal(file.Length - sizeof(int), BitConverter.ToInt32(file.ToArray()));
        Assert.Equal(new(accounts) { Description = _description }, Record.Parser.ParseFrom(file.ToArray().AsSpan(4)).Accounts);
    }

    [Fact]
    public void The_position_after_a_large_deletion_is_read_without_memory_for_its_events()
    {
        var change = new Event { Kv = new() { Key = ByteString.CopyFrom(1), ModRevision = 7 } };
        using var file = new MemoryStream();
        file.Write("quorate backup 1\n"u8);
        RecordFile.Append(file, new Record { Changes = new() { Events = { Enumerable.Repeat(change, 200_000) } } });
        RecordFile.Append(file, new Record { Position = new() { Revision = 7 } });
        file.Write(SHA256.HashData(file.ToArray()));
        file.Position = 0;
        long before = GC.GetAllocatedBytesForCurrentThread();

        Record last = RecordFile.Read(file, "segment", needsData: false).Last();

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 2 << 20);
        Assert.Equal(7, last.Position.Revision);
    }

    [Theory]
    [InlineData("reading")]
    [InlineData("copy")]
    [InlineData("base")]
    public void An_outline_has_all_but_users_and_roles_and_takes_no_memory_for_them(string kind)
    {
        byte[] whole = With(_description).ToByteArray();
        using MemoryStream file = new([.. whole, 1, 2, 3]), cut = new(whole[..^100]);
        long before = GC.GetAllocatedBytesForCurrentThread();

        byte[]? outline = RecordOutlineReader.Read(file, whole.Length);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 100_000);
        Assert.Equal((With(new()), whole.Length), (Record.Parser.ParseFrom(outline), (int)file.Position));
        Assert.Null(RecordOutlineReader.Read(cut, whole.Length));

        Record With(AuthAndMembers lines) => new BackupTime(1L << 40, 7).Mark(kind switch
        {
            "reading" => new Record { AuthAndMembers = lines },
            "copy" => new Record { Accounts = new() { Description = lines } },
            _ => new Record { Base = new() { Revision = 3, AuthAndMembers = lines, Size = 300, Saved = 9 } },
        });
    }
}

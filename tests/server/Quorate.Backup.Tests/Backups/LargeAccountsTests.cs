using System.Security.Cryptography;
using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol.KeyValues;
using Record = Quorate.Backup.Archive.Records.Record;

namespace Quorate.Backup.Tests.Backups;

/// <summary>Users and roles pass through a running backup without being in its memory.</summary>
public sealed class LargeAccountsTests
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
    public void Skipping_users_and_roles_makes_no_further_copies_of_large_changes()
    {
        var change = new Event { Kv = new() { Key = ByteString.CopyFrom(1), Value = ByteString.CopyFrom(new byte[1 << 20]) } };
        var record = new Record { Changes = new() { Events = { change } } };
        using var file = new MemoryStream();
        file.Write("quorate backup 1\n"u8);
        Enumerable.Range(0, 20).ToList().ForEach(_ => RecordFile.Append(file, record));
        file.Write(SHA256.HashData(file.ToArray()));
        file.Position = 0;
        long before = GC.GetAllocatedBytesForCurrentThread();

        int intact = RecordFile.Read(file, "segment", needsAccounts: false).Count(record.Equals);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 30 << 20);
        Assert.Equal(20, intact);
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

        byte[]? outline = AccountSkippingReader.Read(file, whole.Length, new())?.ToArray();

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 100_000);
        Assert.Equal((With(new()), whole.Length), (Record.Parser.ParseFrom(outline), (int)file.Position));
        Assert.Null(AccountSkippingReader.Read(cut, whole.Length, new()));

        Record With(AuthAndMembers lines) => new BackupTime(1L << 40, 7).Mark(kind switch
        {
            "reading" => new Record { AuthAndMembers = lines },
            "copy" => new Record { Accounts = new() { Description = lines } },
            _ => new Record { Base = new() { Revision = 3, AuthAndMembers = lines, Size = 300, Saved = 9 } },
        });
    }
}

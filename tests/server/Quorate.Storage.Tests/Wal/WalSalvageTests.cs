using System.Text;
using Quorate.Raft.Messages;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Storage.Tests.Wal;

/// <summary>
/// Salvages entries from a damaged WAL, for a database that has applied the entries up to <see cref="Applied"/>.
/// </summary>
public sealed class WalSalvageTests
{
    private const string Directory = "/wal";
    private const ulong Applied = 20;
    private const ulong Last = 30;

    private readonly IFileSystem _files = new SimulatedDisk(1).Mount();

    [Theory]
    [InlineData(5, 0, 1, Last)]
    [InlineData(20, 0, 1, Last)]
    [InlineData(5, -40, 200, Last)]
    [InlineData(25, 0, 1, 24)]
    [InlineData(21, 0, 1, Applied)]
    public void Salvaging_a_WAL_keeps_the_unapplied_entries_before_the_first_damaged_one(
        ulong damaged, int offset, int length, ulong last)
    {
        Write(Entries(2, 1, Last));
        Erase($"<2 {damaged}>", offset, length);
        WalContents left = WriteAheadLog.Salvage(_files, Directory, Applied, 2);
        Assert.Equal([1, 2, 3], left.Metadata);
        Assert.Equal(Texts(Entries(2, Applied + 1, last)), Texts(left.Entries));
    }

    [Fact]
    public void Salvaging_a_WAL_drops_all_entries_of_a_new_term_if_the_first_entry_of_that_term_is_damaged()
    {
        Write([.. Entries(2, 1, 25), .. Entries(3, 25, Last)]);
        Erase("<3 25>", 0, 1);
        Assert.Equal(Texts(Entries(2, Applied + 1, 25)), Texts(WriteAheadLog.Salvage(_files, Directory, Applied, 2).Entries));
    }

    /// <summary>The unapplied entries include entries of a newer term, which overwrite some entries of the older term.</summary>
    [Fact]
    public void Salvaging_a_WAL_keeps_all_unapplied_entries_if_only_an_applied_entry_is_damaged()
    {
        Write([.. Entries(2, 1, 25), .. Entries(3, 24, Last)]);
        Erase("<2 3>", 0, 1);
        Assert.Equal(Texts([.. Entries(2, Applied + 1, 23), .. Entries(3, 24, Last)]),
            Texts(WriteAheadLog.Salvage(_files, Directory, Applied, 2).Entries));
    }

    private static Entry[] Entries(ulong term, ulong first, ulong last) =>
    [
        .. Enumerable.Range((int)first, (int)(last + 1 - first)).Select(index =>
            new Entry(term, (ulong)index, EntryType.Normal, Encoding.ASCII.GetBytes($"<{term} {index}>"))),
    ];

    private static string[] Texts(IEnumerable<Entry> entries) =>
        [.. entries.Select(entry => Encoding.ASCII.GetString(entry.Data.Span))];

    /// <summary>
    /// Creates a WAL with all entries in one batch. Like a WAL of Go etcd, it then has no checksum records between entries.
    /// </summary>
    private void Write(Entry[] entries)
    {
        using WriteAheadLog log = WriteAheadLog.Create(_files, Directory, [1, 2, 3], segmentLimit: 8192);
        log.Append(new HardState(3, 0, Applied), entries);
        log.Sync();
    }

    private void Erase(string text, int offset, int length)
    {
        using IFile file = _files.Open($"{Directory}/{_files.List(Directory).Single()}", OpenMode.ReadWrite);
        var content = new byte[file.Length];
        file.Read(0, content);
        file.Write(content.AsSpan().IndexOf(Encoding.ASCII.GetBytes(text)) + offset, new byte[length]);
    }
}

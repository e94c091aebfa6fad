namespace Quorate.Storage.Bolt;

/// <summary>Options for opening a database.</summary>
internal sealed record BoltOptions
{
    /// <summary>Opens the database for reading only. The file is not locked, and nothing is written to it.</summary>
    public bool ReadOnly { get; init; }

    /// <summary>With <see cref="ReadOnly"/>: checks only the pages that are read, for a quick look into a large file.</summary>
    public bool SkipsFullCheck { get; init; }

    /// <summary>
    /// The address space to reserve for the file, in bytes; less if the process may not have so much, or if the system cannot map
    /// more than the file's length. If the file grows beyond it, the file is mapped again.
    /// </summary>
    public long InitialMapSize { get; init; } = 10L * 1024 * 1024 * 1024;

    /// <summary>
    /// The number of spare bytes that are added whenever the file must grow. While a member's disk space is low, 256 KiB are
    /// added instead.
    /// </summary>
    public long GrowthStep { get; init; } = 16 * 1024 * 1024;

    /// <summary>The page size of a new file in bytes. An existing file keeps its own.</summary>
    public int PageSize { get; init; } = 4096;

    /// <summary>Disables all syncs: a crash of the machine can damage the database.</summary>
    public bool UnsafeNoSync { get; init; }

    /// <summary>
    /// Whether to write no checksums if etcd has made the last commit. They tell a starting member that Quorate has run on the
    /// data, so a tool that only edits the file must not add them.
    /// </summary>
    public bool KeepsUnsealed { get; init; }

    /// <summary>
    /// Called while opening if the newest state has a <see cref="BoltWriteTransaction.StoredIndexId"/>. Returns whether that
    /// stored index exists and is intact. If so, opening does not check all pages: each page is checked when it is first read,
    /// and <see cref="BoltDatabase.SearchStep"/> checks the rest. If null, opening checks all pages.
    /// </summary>
    public Func<UInt128, bool>? HasStoredIndex { get; init; }

    /// <summary>
    /// Called when a damaged page is found, before the exception is thrown. It runs on the thread that read the page.
    /// </summary>
    public Action<BoltException>? FoundDamage { get; init; }

    /// <summary>
    /// Called while another process has locked the file, before each new attempt to lock it. If null, opening a locked file fails
    /// at once.
    /// </summary>
    public Action? WaitForLock { get; init; }

    /// <summary>Whether <see cref="PageReuseCheck"/> runs.</summary>
    internal bool ChecksAllInvariants { get; init; }

    /// <summary>Returns the bytes of address space that the process may still take.</summary>
    internal Func<long> AddressSpaceLeft { get; init; } = Files.Posix.AddressSpaceLeft;
}

namespace Quorate.Client;

/// <summary>What a limit restricts. <c>Bytes</c> and <c>Keys</c> belong to a prefix of keys, the others to a user.</summary>
public enum LimitKind
{
    /// <summary>The puts and lease grants of a user in a second, on each member.</summary>
    WritesPerSecond = 1,

    /// <summary>The open watches of a user, on each member.</summary>
    Watchers = 2,

    /// <summary>The leases of a user.</summary>
    Leases = 3,

    /// <summary>
    /// The bytes stored under a prefix. Each version of a key that is not compacted yet counts with the size of its key, the size
    /// of its value, and 64 bytes of overhead.
    /// </summary>
    Bytes = 4,

    /// <summary>The keys that exist under a prefix.</summary>
    Keys = 5,

    /// <summary>
    /// The bytes of the pairs that ranges and transactions return to a user in a second, on each member. It never refuses a
    /// write, or a read of at most one pair under 4 KiB.
    /// </summary>
    ReadBytesPerSecond = 6,
}

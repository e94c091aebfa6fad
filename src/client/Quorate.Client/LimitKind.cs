namespace Quorate.Client;

/// <summary>What a limit restricts. The first three belong to a user, the last two to a prefix of keys.</summary>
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
}

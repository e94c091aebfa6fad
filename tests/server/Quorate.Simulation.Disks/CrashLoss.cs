namespace Quorate.Simulation.Disks;

/// <summary>
/// What a crash does to unsynced writes. Each sector is lost or kept as a whole, so a larger write can be torn.
/// </summary>
internal enum CrashLoss
{
    /// <summary>All unsynced writes are lost.</summary>
    All,

    /// <summary>
    /// Nothing is lost yet, because only the process crashes and the machine stays up. Unsynced writes can still be lost later.
    /// </summary>
    None,

    /// <summary>Any sector may be lost, independently of the others.</summary>
    AnySector,

    /// <summary>Unsynced sectors are kept up to a random offset and lost after it: a torn tail.</summary>
    Tail,

    /// <summary>Only the last unsynced sector of each file is lost.</summary>
    LastSector,
}

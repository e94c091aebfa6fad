namespace Quorate.Simulation.Disks;

/// <summary>How a call of the file system can go wrong.</summary>
public enum CallFailure
{
    /// <summary>EIO, from any call.</summary>
    InputOutput,

    /// <summary>ENOSPC, from what needs space.</summary>
    NoSpace,

    /// <summary>EMFILE, from opening a file.</summary>
    TooManyFiles,

    /// <summary>Half of a write is done, and then the disk is full.</summary>
    ShortWrite,

    /// <summary>It does not come back. The process answers nobody, until somebody kills it.</summary>
    Hang,
}

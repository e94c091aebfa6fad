namespace Quorate.Simulation.Disks;

/// <summary>The ways in which a file system call can fail.</summary>
internal enum CallFailure
{
    /// <summary>EIO, which any file system call can return.</summary>
    InputOutput,

    /// <summary>ENOSPC, from calls that allocate space.</summary>
    NoSpace,

    /// <summary>EMFILE, from opening a file.</summary>
    TooManyFiles,

    /// <summary>Only part of a write succeeds, and then the disk is full.</summary>
    ShortWrite,

    /// <summary>The file system call never returns. The process stops responding until it is killed.</summary>
    Hang,
}

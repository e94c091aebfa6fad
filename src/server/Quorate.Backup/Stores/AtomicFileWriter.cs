namespace Quorate.Backup.Stores;

/// <summary>A file that is being written. It appears whole or not at all: disposing an incomplete one discards it.</summary>
internal abstract class AtomicFileWriter : WriteOnlyStream
{
    /// <summary>Makes the file appear under its name, and returns when it is durable. It never replaces a file.</summary>
    /// <exception cref="IOException">
    /// The name is taken, or the store has failed. After a failure of the store, the file may have appeared nonetheless.
    /// </exception>
    public abstract void Complete();

    public static IOException NameIsTaken(string path) => new($"{path} already exists, and is never replaced");
}

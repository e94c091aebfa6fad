using System.ComponentModel;
using Quorate.Storage.Files;

namespace Quorate.Mvcc.Backing;

public sealed partial class Backend
{
    /// <summary>The former name of <see cref="IsStoringIndex"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool IsWritingCheckpoint => IsStoringIndex;

    /// <summary>The former name of <see cref="NeedsStoredIndex"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool NeedsCheckpoint(long least, bool isLast = false) => NeedsStoredIndex(least, isLast);

    /// <summary>The former name of <see cref="IsStoredIndexOlderThan"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool IsCheckpointOlderThan(long revision) => IsStoredIndexOlderThan(revision);

    /// <summary>The former name of <see cref="ContinueStoringIndex"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public bool StepCheckpoint() => ContinueStoringIndex();

    /// <summary>The former name of <see cref="DeleteStoredIndex"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static bool ForgetCheckpoint(IFileSystem files, string checkpoint) => DeleteStoredIndex(files, checkpoint);
}

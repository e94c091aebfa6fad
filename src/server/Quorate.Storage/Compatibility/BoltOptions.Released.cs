using System.ComponentModel;

namespace Quorate.Storage.Bolt;

public sealed partial record BoltOptions
{
    /// <summary>The former name of <see cref="HasStoredIndex"/>.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public Func<UInt128, bool>? HasCheckpoint
    {
        get => HasStoredIndex;
        init => HasStoredIndex = value;
    }
}

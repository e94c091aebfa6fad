namespace Quorate.Server.Hosting.Flags;

/// <summary>The type of a flag's value (spec 06 §1.2).</summary>
internal enum FlagKind
{
    Text,
    Boolean,
    Integer,
    Unsigned,
    Duration,
    Urls,
    List,

    /// <summary>Like <see cref="Urls"/>, but in every form that clients accept.</summary>
    Endpoints,
}

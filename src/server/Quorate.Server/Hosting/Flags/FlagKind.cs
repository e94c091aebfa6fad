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

    /// <summary>A comma-separated list of endpoints, each in any form that clients accept, such as a URL or host:port.</summary>
    Endpoints,
}

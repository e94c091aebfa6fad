namespace Quorate.Protocol;

/// <summary>What a method does. It decides which calls are audited, and which a read-only console allows.</summary>
internal enum RpcEffect
{
    Read,

    /// <summary>
    /// The method sends a snapshot of the whole database. It changes nothing, but is audited like administration.
    /// </summary>
    Copy,

    /// <summary>The method changes keys or leases.</summary>
    Write,

    /// <summary>The method reads or writes, depending on its request and its comparisons.</summary>
    Transaction,

    /// <summary>The method renews a lease, which is too frequent to audit.</summary>
    Renewal,

    Login,

    Admin,
}

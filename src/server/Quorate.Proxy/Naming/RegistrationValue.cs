namespace Quorate.Proxy.Naming;

/// <summary>
/// The JSON value of the key with which a proxy registers its address in the cluster, in the format of etcd's naming scheme (spec
/// 03 §7.1).
/// </summary>
/// <param name="Op">The operation: 0 adds the address.</param>
/// <param name="Metadata">More information about the proxy, as JSON.</param>
internal sealed record RegistrationValue(int Op, string Addr, string? Metadata);

namespace Quorate.Protocol;

/// <summary>The newest patch release of each minor version of etcd. Members and tools announce these as their own.</summary>
internal static class EtcdReleases
{
    public const string Of34 = "3.4.44";
    public const string Of35 = "3.5.37";
    public const string Of36 = "3.6.18";
    public const string Of37 = "3.7.5";
}

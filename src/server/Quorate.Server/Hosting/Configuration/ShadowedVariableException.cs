namespace Quorate.Server.Hosting.Configuration;

/// <summary>
/// A setting that Go etcd has was given as a flag and as an environment variable, with different values. Go etcd refuses equal
/// values too (spec 06 §2).
/// </summary>
internal sealed class ShadowedVariableException(string variable) : Exception(
    "conflicting environment variable is shadowed by corresponding command-line flag "
    + "(either unset environment variable or disable flag))")
{
    public string Variable => variable;
}

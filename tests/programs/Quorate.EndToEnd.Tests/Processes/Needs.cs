namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Checks the prerequisites of a test beyond the .NET SDK, such as Go etcd or root privileges.</summary>
public static class Needs
{
    public const string Key = "Category";
    public const string Interop = "Interop";

    /// <summary>Fails the test if the prerequisite is missing, or if the test lacks <see cref="InteropAttribute"/>.</summary>
    public static void Require(bool isMet, string missing)
    {
        Assert.True(TestContext.Current.TestCase?.Traits.ContainsKey(Key), "a test that needs other programs must be [Interop]");
        Assert.True(isMet, $"{missing}; .ci/interop provides what these tests need");
    }
}

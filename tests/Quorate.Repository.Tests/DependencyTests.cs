using System.Text.RegularExpressions;

namespace Quorate.Repository.Tests;

/// <summary>Guards against relying on what other libraries may change without notice: messages and private members.</summary>
public sealed partial class DependencyTests
{
    /// <summary>
    /// Each file that uses private members, their number, and the test that fails if one of them is gone.
    /// .ci/packaging/runtime reads these rows, and runs the tests before a release.
    /// </summary>
    private static readonly (string File, int Uses, string Test)[] s_privateMembers =
    [
        ("CertificateContexts.cs", 1, "A_certificate_off_the_local_path_is_sent"),
        ("CustomRegionS3Client.cs", 1, "Requests_are_signed_for_the_region_as_it_was_spelled"),
        ("Ed25519Certificate.cs", 9, "An_Ed25519_key_signs_a_handshake"),
        ("OpenSslConnection.cs", 1, "A_client_needs_a_valid_unrevoked_certificate_from_the_trusted_CA"),
        ("UpstreamWindowSizes.cs", 2, "A_wide_window_may_exceed_the_limit_of_growth"),
    ];

    [Fact]
    public void Each_use_of_a_private_member_has_a_test()
    {
        Assert.Equal(s_privateMembers.Select(each => (each.File, each.Uses)), Checkout.Sources
            .Select(file => (Path.GetFileName(file.Path), Uses: PrivateMember().Count(file.Text)))
            .Where(each => each.Uses > 0).Order());
        string tests = string.Concat(Checkout.Find("tests", "*Tests.cs").Select(Checkout.Read));
        Assert.All(s_privateMembers, each => Assert.Contains($" {each.Test}(", tests));
    }

    [Fact]
    public void Every_gRPC_channel_is_guarded_against_messages_that_do_not_fit() => Assert.Equal(["GuardedChannel.cs"],
        Checkout.Sources.Where(file => file.Text.Contains("GrpcChannel.ForAddress(", StringComparison.Ordinal))
            .Select(file => Path.GetFileName(file.Path)));

    /// <summary>Decide by a type or a code instead. To improve a message, add a method to LibraryErrorRewriter.</summary>
    [Fact]
    public void Messages_of_exceptions_are_searched_only_for_the_errors_of_etcd() => Assert.Empty(
        Checkout.Sources.SelectMany(file => ProseMatch().Matches(file.Text).Select(match => $"{file.Path}: {match.Value}")));

    [Theory]
    [InlineData("""cause.Message.Contains("HTTP/2")""", true)]
    [InlineData("""Message.StartsWith("waiting")""", true)]
    [InlineData("""error.Message == "closed";""", true)]
    [InlineData("""error.Message.StartsWith("etcdserver: ")""", false)]
    public void The_check_reports_a_search_for_prose(string code, bool isReported) =>
        Assert.Equal(isReported, ProseMatch().IsMatch(code));

    [GeneratedRegex("""UnsafeAccessor\(|BindingFlags\.NonPublic|"(Crypto|System)Native_""")]
    private static partial Regex PrivateMember();

    [GeneratedRegex("""\b([Mm]essage|Reason)\s*(\.(Contains|(Start|End)sWith|IndexOf)\(|[=!]= )"(?!etcdserver:|auth:).*""")]
    private static partial Regex ProseMatch();
}

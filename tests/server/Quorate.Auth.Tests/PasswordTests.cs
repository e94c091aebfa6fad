using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth.Tests;

public sealed class PasswordTests
{
    [Theory]
    [InlineData(false, "one", true, false)]
    [InlineData(false, "", true, false)]
    [InlineData(false, "one", false, true)]
    [InlineData(false, "", false, false)]
    [InlineData(true, "one", true, true)]
    [InlineData(true, "", true, true)]
    [InlineData(true, "", false, true)]
    public void Whether_a_password_change_stores_a_hash_depends_on_the_etcd_version(bool is34, string password, bool hadNone,
        bool hasHash)
    {
        AuthStore store = TestStore.Create();
        store.UserAdd(new AuthUserAddRequest
        {
            Name = "u",
            Password = "old",
            Options = new UserAddOptions { NoPassword = hadNone }
        });

        store.UserChangePassword(new AuthUserChangePasswordRequest { Name = "u", Password = password }, storesAny: is34);

        Assert.Equal(hasHash, !store.View.Users["u"].Password.IsEmpty);
    }
}

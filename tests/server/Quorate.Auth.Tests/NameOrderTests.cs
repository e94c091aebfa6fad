using Quorate.Protocol;

namespace Quorate.Auth.Tests;

public sealed class NameOrderTests
{
    [Fact]
    public void Users_and_roles_are_sorted_by_the_UTF8_bytes_of_their_names()
    {
        // The names are chosen so that sorting by UTF-16 code units would put the last name before the second.
        string[] names = ["a", "\uff21", "\U0001f600"];
        AuthStore store = TestStore.Create();
        foreach (string name in names.Reverse())
        {
            store.UserAdd(new AuthUserAddRequest { Name = name, Options = new() { NoPassword = true } });
            store.RoleAdd(new AuthRoleAddRequest { Name = name });
        }

        Assert.Equal(names, store.UserList().Users);
        Assert.Equal(names, store.RoleList().Roles);
    }
}
